/** The commands that `debros doctor` prints work as printed. */
import { execFile } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { deployKeyOf, operatorOf } from '../../src/deploy/format/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { ProcessNode } from '../processes/node.ts'
import { sourceFiles, withoutComments } from '../tidy/sources.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { ethereumWallet } from '../wallets.ts'
import { writeProject } from './hosted-app.ts'
import { findingsAt, followRemedy } from './remedies.ts'

/** The doctor's files, and those whose texts its findings quote. */
const SOURCES =
  /^src\/(cluster\/doctor\/|node\/status\/|cli\/cluster\/command-doctor|sql\/portable\/foreign-keys|node\/secret\/secret-watch|deploy\/(health|records|schedules)\.ts|cluster\/failed-entry\/stuck-members)/

/** The commands that no test runs from a finding, with the reason. */
const NOT_RUN = {
  'debros recover':
    'begins a procedure on stopped nodes, with a file that the operator writes: recovery.test.ts',
  'debros cluster reset-secret': 'a pointer to the command, which discards data only with a further flag',
  'debros cluster rotate-secret': 'named as an explanation; the remedy is to edit a file',
  'debros logs': "shows the app's output; the fault is in the app's code",
  'debros peers': 'shows the load; the fault is in the machine or the network',
  'debros doctor': 'an error of skip-entry refers to the doctor; it is no finding',
  'debros doctor --config FILE': 'replaces the finding with a more exact one: doctor.test.ts',
}

test('remedies - each command is run by a test, or cannot be run', () => {
  const printed = sourceFiles()
    .filter(({ path }) => SOURCES.test(path))
    .flatMap(({ text }) =>
      withoutComments(text)
        .replace(/\$\{[\w.]+\}/g, '…')
        .match(/debros(?: (?:'\*'|[\w…-]+))+/g),
    )
    .filter(Boolean)
  const followed = sourceFiles('test').flatMap(({ text }) =>
    [...text.matchAll(/await followRemedy\(\s*(['"])(debros .*?)\1,/g)].map((match) => match[2]),
  )
  expect([...new Set([...followed, ...Object.keys(NOT_RUN)])].sort()).toEqual([...new Set(printed)].sort())
})

const RULED = [
  'CREATE TABLE notes (team)',
  'CREATE TABLE teams (id)',
  "INSERT INTO debros_rules (on_table, action, allow) VALUES ('notes', 'read', 'team IN (SELECT id FROM teams)')",
]

function commandsAt(node) {
  const at = ['--peers', node.clientAddress]
  const run = async (namespace, ...args) =>
    expect(await debros([...args, '--namespace', namespace, ...at])).toMatchObject({ code: 0 })
  const exec = async (namespace, ...statements) => {
    for (const sql of statements) await run(namespace, 'exec', sql)
  }
  return { at, run, exec }
}

test('remedies - for foreign keys, rules and grants', async () => {
  const flags = ['--open-to-wallets']
  await using cluster = await ProcessCluster.start({ nodes: 1, flags })
  const [node] = cluster.nodes
  const { at, run, exec } = commandsAt(node)
  const signIn = async (appName, options) => {
    const [host, port] = node.clientAddress.split(':')
    await using client = newClient({ appName, bootstrapPeers: [`/ip4/${host}/tcp/${port}`] })
    const { address: wallet, sign } = ethereumWallet()
    const { nonce } = await client.logins().challenge({ wallet })
    await client.logins().verify({ wallet, nonce, signature: sign(nonce) }, options)
  }

  await exec('keys', 'PRAGMA debros_foreign_keys = OFF')
  await exec('keys', 'CREATE TABLE a (id INTEGER PRIMARY KEY)', 'CREATE TABLE b (a REFERENCES a)')
  await exec('keys', 'INSERT INTO b VALUES (7)')
  await followRemedy('debros foreign-keys check --namespace …', {
    at,
    repair: async ({ out }) => {
      expect(out).toContain('1 row without a parent in a')
      await exec('keys', 'INSERT INTO a VALUES (7)')
    },
  })
  await followRemedy('debros foreign-keys on --namespace …', { at })

  await exec('ruled', ...RULED, 'DROP TABLE teams')
  await followRemedy('debros rules check --namespace …', {
    at,
    repair: async ({ error }) => {
      expect(error).toContain('no such table')
      await exec('ruled', RULED[1])
    },
  })
  await exec(
    'search',
    'CREATE TABLE notes (id TEXT PRIMARY KEY)',
    'CREATE VIEW numbered AS SELECT rowid FROM notes',
  )
  await followRemedy('debros rules check --namespace …', {
    at,
    repair: async ({ error }) => {
      expect(error).toContain('uses the rowid of notes')
      await exec('search', 'DROP VIEW numbered')
    },
  })
  await run('ruled', 'grant', '*', 'read')
  await followRemedy("debros grant '*' rows --namespace …", { at })

  await signIn('claimed')
  await exec('claimed', ...RULED)
  await followRemedy('debros grant … admin --namespace …', { at })

  await signIn('default', { shared: true })
  await node.stop()
  flags.pop()
  node.start()
  await cluster.ready()
  await followRemedy("debros grant '*' none --namespace …", { at })
})

test("remedies - for failing backups saves the app's data, and a restore says how to start the app", async () => {
  const directory = temporaryDirectory()
  const [config, dir, file] = ['backup.json', 'backups', 'saved'].map((name) => join(directory, name))
  writeFileSync(dir, 'a file in its place')
  const settings = { version: 1, type: 'file', interval: '1s', full: false, archive: false }
  writeFileSync(config, JSON.stringify({ ...settings, sub: { dir, name: 'db.sqlite.gz' } }))
  await using cluster = await ProcessCluster.start({ nodes: 1, flags: ['--auto-backup', config] })
  const [node] = cluster.nodes
  const { at, exec } = commandsAt(node)
  const via = ['--api', node.url]
  await exec('shop', 'CREATE TABLE orders (id)')
  await followRemedy('debros backup --all FILE', {
    ...{ at, via, file },
    repair: async () => {
      expect((await debros(['backup', 'verify', file])).out).toMatch(/^shop /m)
      expect((await debros(['status', ...via])).out).toContain('debros backup --all FILE')
      // The leader cannot read the destination.
      expect((await debros(['doctor', ...at])).out).toContain('Unknown: whether there is a backup')
      rmSync(dir)
    },
  })

  await node.stop()
  await using fresh = await ProcessCluster.start({ nodes: 1 })
  for (const source of [[file], ['--from', node.dataDir, '--replace']])
    expect(await debros(['restore', ...source, '--api', fresh.nodes[0].url])).toMatchObject({
      code: 0,
      out: expect.stringContaining('"debros deploy activate --url <url>"'),
    })
})

test('remedies - for a member that is lost', async () => {
  await using cluster = await ProcessCluster.start()
  const [node, , lost] = cluster.nodes
  await lost.kill()
  await followRemedy('debros cluster remove …', { at: ['--api', node.url] })
  await expect.poll(() => findingsAt('--api', node.url)).toEqual([])
})

test('remedies - for an app that was restored', async () => {
  const directory = temporaryDirectory()
  const [secret, secretFile, file] = [
    'a secret of this test only',
    join(directory, 'secret'),
    join(directory, 'saved'),
  ]
  writeFileSync(secretFile, secret, { mode: 0o600 })
  writeProject(directory)
  const [http, raft, p2p, gateway] = await freePorts(4)
  const flags = ['--app', 'shop=http://localhost', '--gateway-addr', `127.0.0.1:${gateway}`]
  const ports = { http, raft, p2p, ws: 0 }
  const node = new ProcessNode({ id: 'a', dataDir: join(directory, 'a'), secret, secretFile, ports, flags })
  onTestFinished(() => node.kill())
  const start = async () => {
    node.start()
    await node.until('the node to be ready', () => node.ready())
  }
  const at = ['--api', node.url, '--user', `operator:${operatorOf(secret).password}`]
  const env = { DEBROS_URL: `http://localhost:${gateway}`, DEBROS_DEPLOY_KEY: deployKeyOf(secret, 'shop', 1) }
  await start()
  expect(await debros(['doctor', '--api', node.url])).toMatchObject({
    code: 1,
    error: expect.stringContaining('the permission status'),
  })
  // Commands of `deploy` run in the project's directory.
  const main = join(node.root, 'dist/cli/main.js')
  const runner = (args) =>
    promisify(execFile)(process.execPath, [main, ...args], { cwd: directory, env }).then(() => ({ code: 0 }))
  await runner(['deploy'])
  expect(await debros(['backup', '--all', file, ...at])).toMatchObject({ code: 0 })
  await node.kill()
  await node.wipe()
  await start()
  expect(await debros(['restore', file, ...at])).toMatchObject({ code: 0 })
  await followRemedy('debros deploy activate', { at, via: [], runner })
})
