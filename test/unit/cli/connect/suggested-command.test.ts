/** A suggested command reaches the cluster of the command that printed it, or none. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { Command } from 'commander'
import { expect, onTestFinished, test } from 'vitest'
import { addCommands } from '../../../../src/cli/commands.ts'
import { addClientOptions } from '../../../../src/cli/connect/client-options.ts'
import {
  adviseOnNodesCommands,
  suggestedCommand,
  suggestFor,
  targetOf,
} from '../../../../src/cli/connect/suggested-command.ts'
import { TUNNELED, withTunnel } from '../../../../src/cli/connect/tunnel.ts'
import { DeployClient } from '../../../../src/cli/deploy/deploy-client.ts'
import { fakeIo } from '../fake-io.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

async function programWith(name: string, env = {}) {
  const program = new Command('debros').exitOverride()
  const context = { program, io: fakeIo(env), build: {}, finish() {}, clientOptions: addClientOptions }
  await addCommands(name, context)
  return program
}

/** Parses a command line without running it. Returns an undo for the HTTP API, and one for a client. */
async function suggestionsAfter(line: string, env = {}) {
  const args = line.split(' ')
  const program = await programWith(args[0], env)
  program.hook('preAction', (_, command) => {
    suggestFor(targetOf(command, env))
    throw new Error('parsed')
  })
  await expect(program.parseAsync(args, { from: 'user' })).rejects.toThrow('parsed')
  return suggestions()
}

const suggestions = () => [suggestedCommand('restore --at 7'), suggestedCommand('key list')]
const NO_API = 'debros restore --at 7 --api <url>'
const NO_PEERS = 'debros key list --peers <addresses>'

test.each([
  ['migrate sql', {}, ['debros restore --at 7', 'debros key list']],
  [
    'restore f --api db:5001,db2:5001',
    {},
    ['debros restore --at 7 --api http://db:5001,http://db2:5001', NO_PEERS],
  ],
  ['restore --from backup.json --key-file cluster.secret', {}, ['debros restore --at 7', 'debros key list']],
  ['doctor --config other.yaml', {}, [NO_API, NO_PEERS]],
  ['restore --api db:5001', {}, ['debros restore --at 7 --api http://db:5001', NO_PEERS]],
  [
    "restore --api https://db --ca-cert it's.pem --insecure --user-file ops",
    {},
    [`debros restore --at 7 --api https://db --user-file ops --ca-cert 'it'\\''s.pem' --insecure`, NO_PEERS],
  ],
  [
    'restore --user ops:secret',
    { DEBROS_URL: 'https://other' },
    [NO_API, 'debros key list --url https://other'],
  ],
  ['migrate sql', { RQLITE_NODES: 'db:5001' }, [NO_API, NO_PEERS]],
  [
    'migrate sql --peers 10.0.0.1:4001 --key secret',
    {},
    [NO_API, 'debros key list --peers /ip4/10.0.0.1/tcp/4001'],
  ],
  ['key list --url https://db --key-file k', {}, [NO_API, 'debros key list --url https://db --key-file k']],
  ['migrate sql', { DEBROS_URL: 'https://a:secret@db' }, [NO_API, 'debros key list --url https://db']],
  ['migrate sql', { BOOTSTRAP_PEERS: 'db:4001' }, [NO_API, 'debros key list --peers db:4001']],
  [
    'migrate sql',
    { DATA_DIR: '/my data' },
    ["DATA_DIR='/my data' debros restore --at 7", "DATA_DIR='/my data' debros key list"],
  ],
  [
    'migrate sql',
    { DEBROS_EXEC_PREFIX: 'debros cluster exec --' },
    ['debros cluster exec -- restore --at 7', 'debros cluster exec -- key list'],
  ],
])('suggested command - after %s with %o', async (line, env, expected) => {
  expect(await suggestionsAfter(line, env)).toEqual(expected)
})

test('suggested command - uses exec for what does not work through a tunnel', async () => {
  const tunnel = { prefixOf: (how) => `debros cluster ${how} --on b --` }
  await withTunnel(tunnel, async () => {
    const [restore] = await suggestionsAfter('migrate sql --user-file ops')
    expect([restore, suggestedCommand('doctor'), suggestedCommand('deploy activate')]).toEqual([
      'debros cluster tunnel --on b -- restore --at 7 --user-file ops',
      'debros cluster exec --on b -- doctor',
      'debros deploy activate --url <url>',
    ])
    expect(adviseOnNodesCommands()).toContain('debros cluster exec --on b -- cluster nodes')
  })
  await suggestionsAfter('doctor')
  expect(suggestedCommand('deploy activate')).toBe('debros deploy activate --url <url>')
  expect(adviseOnNodesCommands()).toBeUndefined()
})

test.each([...TUNNELED, 'cluster', 'doctor'])(
  'suggested command - gives %s an option that it has',
  async (name) => {
    suggestFor({})
    const [, flag] = /(--\w+) </.exec(suggestedCommand(name))
    const flagsOf = (command) => [
      ...command.options.map(({ long }) => long),
      ...command.commands.flatMap(flagsOf),
    ]
    expect(flagsOf(await programWith(name))).toContain(flag)
  },
)

test('suggested command - after a deployment, never means the cluster on this computer', () => {
  const [before, project] = [process.cwd(), temporaryDirectory()]
  process.chdir(project)
  onTestFinished(() => process.chdir(before))
  writeFileSync('debros.json', '{ "namespace": "shop", "server": "server.js", "devPort": 9000 }')
  writeFileSync('cluster.yaml', 'apps: [shop=shop.test]')
  mkdirSync('data/dev', { recursive: true })
  writeFileSync('data/dev/cluster.secret', 'the secret of a cluster for development')
  const after = (target) => {
    new DeployClient(target, fakeIo({ DEBROS_DEPLOY_KEY: 'dk_1_x' }))
    return suggestions()
  }
  expect(after({})).toEqual(['debros cluster tunnel -- restore --at 7', 'debros cluster tunnel -- key list'])
  expect(after({ url: 'other.test' })).toEqual([NO_API, 'debros key list --url https://other.test'])
  after({ url: 'other.test', namespace: 'staging' })
  expect(suggestedCommand('deploy list')).toBe(
    'debros deploy list --url https://other.test --namespace staging',
  )
  expect(after({ dev: true })).toEqual([
    'debros restore --at 7 --api 127.0.0.1:9020',
    'debros key list --peers 127.0.0.1:9040',
  ])
})
