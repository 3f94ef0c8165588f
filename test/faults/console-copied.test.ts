/** "Copy as": pastes the console's snippets into a shell, or saves them as a program, and checks their effect. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Action, type Snippets, snippetsOf } from '../../src/console/snippets.ts'
import type { Session } from '../../src/server/console/contract.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessCluster } from '../processes/cluster.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
/** Quotes, line breaks, a right-to-left override, and the sequence that ends a paste in a terminal. */
const NASTY = `-it's "$HOME" \`id\` \\n 100% [a-z]{1,2} ü 🦊\n=1+1; #שלום\u202eabc\u001b[201~!`

let cluster: ProcessCluster
let directory: string
let session: Session

beforeAll(async () => {
  cluster = await ProcessCluster.start({
    nodes: 1,
    flags: ['--gateway-require-auth=local', '--gateway-addr', '127.0.0.1:0'],
  })
  directory = await temporaryDirectory('copied')
  await mkdir(join(directory, 'node_modules'))
  await symlink(ROOT, join(directory, 'node_modules/debros'))
  session = await askSession()
}, 120_000)

afterAll(async () => {
  await cluster?.close()
  await removeDirectory(directory)
})

async function askSession(headers: Record<string, string> = {}): Promise<Session> {
  const response = await fetch(`${cluster.nodes[0]?.url}/console/api/session`, { method: 'POST', headers })
  return (await response.json()) as Session
}

type Form = keyof Snippets

function start(form: Form, text: string, env: Record<string, string> = {}): ChildProcess {
  const options = {
    ...{ cwd: directory, env: { ...process.env, ...env } },
    stdio: ['ignore', 'pipe', 'pipe'] as ['ignore', 'pipe', 'pipe'],
    // It has its own process group, so that everything the shell has started ends with it.
    detached: true,
  }
  if (form === 'TypeScript') {
    return spawn(process.execPath, ['--input-type=module', '--eval', text], options)
  }
  const debros = `debros() { '${process.execPath}' '${ROOT}/dist/cli/main.js' "$@"; }`
  return spawn('bash', ['-c', `${debros}\n${text}\n`], options)
}

async function paste(
  action: Action,
  form: Form,
  { as = session, env = {} }: { readonly as?: Session; readonly env?: Record<string, string> } = {},
): Promise<string> {
  const text = snippetsOf(action, { session: as, url: cluster.nodes[0]?.url ?? '' })[form] ?? ''
  expect(text).not.toBe('')
  // biome-ignore lint/suspicious/noControlCharactersInRegex: none may reach a terminal
  expect(text).not.toMatch(/[\u0000-\u0009\u000b-\u001f\u202e]/)
  const child = start(form, text, env)
  let [output, errors] = ['', '']
  child.stdout?.setEncoding('utf8').on('data', (part) => {
    output += part
  })
  child.stderr?.on('data', (part) => {
    errors += part
  })
  const [code] = await once(child, 'close')
  expect(code, `${text}\n${errors}`).toBe(0)
  expect(output).not.toMatch(/"error"/)
  return output
}

const FORMS: readonly Form[] = ['curl', 'CLI', 'TypeScript']

test.each(FORMS)('console - copied as %s, a key and its value arrive unchanged', async (form) => {
  await paste({ kind: 'put', key: NASTY, value: `${form} ${NASTY}`, ttlMs: 600_000 }, form)
  const found = await paste({ kind: 'get', key: NASTY }, 'CLI')
  expect(found).toBe(`${form} ${NASTY}`)
  await paste({ kind: 'put', key: 'bytes', value: Uint8Array.of(0, 255, 39, 10) }, form)
  expect(await paste({ kind: 'get', key: 'bytes' }, 'TypeScript')).toContain('0, 255, 39, 10')
  expect(await paste({ kind: 'get', key: 'bytes' }, form)).not.toBe('')
  expect(await paste({ kind: 'list', prefix: 'byte' }, form)).toContain('bytes')
  await paste({ kind: 'delete', key: 'bytes' }, form)
  expect(await paste({ kind: 'list', prefix: '' }, form)).not.toContain('bytes')
})

test.each(FORMS)('console - copied as %s, statements do the same', async (form) => {
  const value = NASTY.replaceAll("'", "''")
  const table = `"${form} of ""them"""`
  await paste(
    { kind: 'sql', sql: `-- two\nCREATE TABLE ${table} (a);\nINSERT INTO ${table} VALUES ('${value}')` },
    form,
  )
  const hex = Buffer.from(NASTY).toString('hex').toUpperCase()
  for (const level of ['weak', 'linearizable']) {
    const sql = `-- as bytes\nSELECT hex(a) AS found FROM ${table}`
    expect((await paste({ kind: 'sql', sql, level }, form)).replace(/[\s│]/g, '')).toContain(hex.slice(0, 40))
  }
  const [caller = ''] = NASTY.split('\n')
  const rules = { kind: 'rules', caller, claims: [`role=${caller}`, 'level=2'] } as const
  expect(await paste(rules, form)).toContain(`${form} of `)
  await paste({ kind: 'sql', sql: `DELETE FROM ${table}` }, form)
})

test.each(FORMS)('console - copied as %s, keys are issued and revoked', async (form) => {
  const key = {
    name: NASTY.split('\n')[0] ?? '',
    rights: ['read', 'admin'],
    lifetimeMs: 3_600_000,
    patterns: { tables: [], keys: [] },
  }
  const [text = ''] = /ak_[a-z2-7]{12}_[\w:-]+/.exec(await paste({ kind: 'issue', key }, form)) ?? []
  // The key's owner has the same snippets, with the key from the environment.
  const as = await askSession({ authorization: `Bearer ${text}` })
  const env = { DEBROS_API_KEY: text }
  expect(await paste({ kind: 'sql', sql: `SELECT 'of ' || 'a key'` }, form, { as, env })).toContain(
    'of a key',
  )
  const [, id = ''] = /^(ak_[a-z2-7]{12})/.exec(text) ?? []
  expect(await paste({ kind: 'access' }, form, { as, env })).toContain(id)
  await paste({ kind: 'revoke', id }, form)
  expect(await paste({ kind: 'access' }, form)).toMatch(/revoked/i)
})

test.each(FORMS)('console - copied as %s, changes and messages are followed', async (form) => {
  await paste({ kind: 'sql', sql: 'CREATE TABLE IF NOT EXISTS "it\'s" (a)' }, 'curl')
  const context = { session, url: cluster.nodes[0]?.url ?? '' }
  const actions: readonly [Action, () => Promise<unknown>][] = [
    [
      { kind: 'changes', table: "it's" },
      () => paste({ kind: 'sql', sql: `INSERT INTO "it's" VALUES ('see' || 'n')` }, 'curl'),
    ],
    [
      { kind: 'subscribe', topic: NASTY },
      () => paste({ kind: 'publish', topic: NASTY, message: 'seen' }, form),
    ],
  ]
  for (const [action, act] of actions) {
    const child = start(
      form,
      `${form === 'TypeScript' ? '' : 'exec=1; '}${snippetsOf(action, context)[form]}`,
    )
    let output = ''
    child.stdout?.on('data', (part) => {
      output += part
    })
    // The snippet may not be listening yet.
    const isSeen = (): boolean => /seen|c2Vlbg/.test(output)
    while (!isSeen()) {
      expect(child.exitCode).toBe(null)
      await act()
      await new Promise((resolve) => setTimeout(resolve, 200))
    }
    process.kill(-Number(child.pid))
    await once(child, 'exit')
  }
})

test('console - copied, everything else is accepted', async () => {
  expect(await paste({ kind: 'health' }, 'curl')).toContain('node1')
  for (const form of ['curl', 'TypeScript'] as const) {
    expect(await paste({ kind: 'activity' }, form)).toContain('connections')
    await paste({ kind: 'grant', wallet: '*', rights: ['read'] }, form)
  }
  for (const form of FORMS) {
    await paste({ kind: 'backup' }, form)
    expect((await readFile(join(directory, 'backup.db'))).subarray(0, 6).toString()).toBe('SQLite')
    const file = `it's ${form}.db`
    await writeFile(join(directory, file), await readFile(join(directory, 'backup.db')))
    await paste({ kind: 'restore', file }, form)
  }
})
