/** `debros cluster up` is safe to kill. Needs `make binary`. */
import { randomUUID } from 'node:crypto'
import { appendFileSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { startLab } from './lab.ts'

test('cluster up - can be killed at any step, as one machine grows to three', {
  timeout: 900_000,
}, async () => {
  const lab = await startLab(3)
  const { machines, project, debros } = lab
  const file = join(project, 'cluster.yaml')
  /** Kills a run after each of its lines in turn, a little later each time, until one finishes. */
  const upWithKills = async (...flags) => {
    const killedAt = new Set()
    for (;;) {
      const run = lab.start(['cluster', 'up', '--yes', ...flags])
      const isNew = (line) => /^node\d: /.test(line) && !killedAt.has(line)
      run.child.stdout.on('data', (text) => {
        const line = text.split('\n').find(isNew)
        if (line === undefined) return
        killedAt.add(line)
        setTimeout(() => run.child.kill('SIGKILL'), 200 * (killedAt.size % 5))
      })
      const output = await run.done
      if (process.env.SHOW) console.log(output)
      if (!/^exit null|another "debros cluster up"/.test(output)) return { output, kills: killedAt.size }
    }
  }

  expect(await upWithKills('--new', machines[0].ssh)).toEqual({
    output: expect.stringMatching(/^exit 0.*There are no backups/s),
    kills: 2,
  })
  expect(await debros(['cluster', 'exec', '--', 'exec', 'CREATE TABLE t AS SELECT 7'])).toMatch(/^exit 0/)
  const { recorded } = parse(readFileSync(file, 'utf8'))
  const added = [1, 2].map((i) => `  - name: node${i + 1} # added\n    ssh: ${machines[i].ssh}\n`).join('')
  writeFileSync(file, readFileSync(file, 'utf8').replace(/ {4}address: .*\n/, `$&${added}`))
  expect(await upWithKills()).toEqual({ output: expect.stringMatching(/^exit 0.*1 can fail/s), kills: 4 })

  // Every member advertises 127.0.0.1:5001, so a follower's redirect would lead to itself, or to this computer.
  expect(await debros('cluster tunnel -- backup --all all.tar.gz')).toMatch(/^exit 0/)
  for (const node of ['node1', 'node2'])
    expect(await debros(`cluster tunnel --on ${node} -- restore --replace all.tar.gz`)).toMatch(/^exit 0/)

  const shell = lab.start('cluster tunnel --on node3 -- shell'.split(' '))
  shell.child.stdin.write('SELECT 6 * 7;\n')
  await expect.poll(() => shell.output).toContain('42')

  // If the node stops in the middle of a session, another user's listener on its port gets no request.
  const stranger = `require('net').createServer((socket) => socket.pipe(process.stdout)).listen(5001, '127.0.0.1', () => {
    require('fs').writeFileSync('stranger.pid', String(process.pid))
    process.stdout.write('listening')
  })`
  writeFileSync(machines[2].path('var/tmp/stranger.cjs'), stranger)
  machines[2].sh(`systemctl stop debros-node; cp ${process.execPath} /var/tmp/other-node; cd /var/tmp
    runuser -u admin -- ./other-node stranger.cjs >stranger.log 2>&1 </dev/null &`)
  await expect.poll(() => machines[2].read('var/tmp/stranger.log')).toBe('listening')
  shell.child.stdin.write('INSERT INTO t VALUES (8);\n')
  await expect.poll(() => shell.output).toContain('is not running, so the request was not sent')
  expect(await debros('cluster tunnel --on node3 -- status')).toMatch(/^exit 1.*could not open a tunnel/s)
  expect(machines[2].read('var/tmp/stranger.log')).toBe('listening')
  machines[2].sh('kill $(cat /var/tmp/stranger.pid); systemctl start debros-node')
  await expect.poll(() => debros('cluster exec --on node3 -- health')).toMatch(/^exit 0/)
  shell.child.stdin.write('SELECT 7 * 111;\n')
  await expect.poll(() => shell.output).toContain('777')

  machines[2].sh('pkill -f "^sshd(-session)?: root@"')
  await expect.poll(() => shell.output).toContain('the SSH connection to node3 was lost')
  shell.child.stdin.end('SELECT 1;\n')
  expect(await shell.done).toMatch(/^exit 1.*cannot reach \S+ the SSH connection was lost/s)

  for (const args of ['deploy', 'status --api localhost:5001', 'query 1 --peers 127.0.0.1:4001'])
    expect(await debros(`cluster tunnel -- ${args}`)).toMatch(/^exit 2.*(through a|outside the) tunnel/s)
  expect(await debros('cluster tunnel -- status')).toMatch(/^exit 0.*node3/s)

  // An address may have come to mean a machine of another cluster.
  writeFileSync(
    join(project, 'other.yaml'),
    readFileSync(file, 'utf8').replace(recorded.cluster, randomUUID()),
  )
  for (const how of ['exec', 'tunnel'])
    expect(await debros(`cluster ${how} -f other.yaml -- exec DROP/**/TABLE/**/t`)).toMatch(
      /^exit 1.*belongs to another cluster/s,
    )

  // By default, such a machine is skipped.
  const records = machines[0].path('opt/debros/managed.json')
  renameSync(records, `${records}.aside`)
  expect(await debros('cluster exec --on node1 -- status')).toMatch(/^exit 1.*was not set up by/s)
  expect(await debros('cluster exec -- status')).toMatch(/^exit 0.*Running on node2/s)
  renameSync(`${records}.aside`, records)

  const withCommand = join(lab.directory, 'with-command')
  writeFileSync(withCommand, `RemoteCommand tmux\nInclude ${lab.directory}/ssh_config\n`)
  expect(await debros(`cluster tunnel --ssh-config ${withCommand} -- status`)).toMatch(/^exit 0/)

  // Ctrl-C ends an ssh that is still connecting. It shares the output, which therefore closes only once it has ended.
  const stalling = join(lab.directory, 'stalling')
  writeFileSync(stalling, "ProxyCommand sh -c 'echo connecting >&2; exec 2>&-; cat >/dev/null'\n")
  const connecting = lab.start(`cluster tunnel --on node1 --ssh-config ${stalling} -- status`.split(' '))
  await expect.poll(() => connecting.output).toContain('connecting')
  connecting.child.kill('SIGINT')
  expect(await connecting.done).toBe('exit 130\nconnecting\n')

  appendFileSync(file, 'settings:\n  raft.snapshot_threshold: 9000\n')
  const other = lab.start([
    'cluster',
    'exec',
    '--on',
    'node2',
    '--shell',
    '--',
    'flock',
    '/run/debros-cluster-up.lock',
    'sh',
    '-c',
    'echo held; cat',
  ])
  await expect.poll(() => other.output).toContain('held')
  expect(await debros('cluster up --yes')).toMatch(/^exit 1.*another "debros cluster up"/s)
  other.child.stdin.end()
  expect(await upWithKills()).toEqual({ output: expect.stringMatching(/^exit 0.*1 can fail/s), kills: 3 })
  for (const machine of machines) expect(readdirSync(machine.path('opt/debros'))).not.toContain('previous')

  // Back to one.
  expect(await debros('cluster up --yes --remove node1 --remove node2')).toMatch(/^exit 0/)
  await machines[2].powerOff()
  await machines[2].powerOn()
  await expect
    .poll(() => debros(['cluster', 'exec', '--', 'query', 'SELECT * FROM t']))
    .toMatch(/^exit 0.*7/s)
  const final = readFileSync(file, 'utf8')
  expect([parse(final).recorded.cluster, final.includes('node3 # added')]).toEqual([recorded.cluster, true])
})
