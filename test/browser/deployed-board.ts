/**
 * Three nodes that host the template's migrations and settings, with sample data. A stand-in replaces its server code,
 * which needs a package registry; test/release/tutorial.test.ts has the real one.
 */
import { execFile } from 'node:child_process'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { deployKeyOf, operatorOf } from '../../src/deploy/format/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessNode } from '../processes/node.ts'
import { waitFor } from '../processes/wait.ts'

const ROOT = join(import.meta.dirname, '../..')
const SECRET = 'the secret of this test cluster'
const SERVER = `export default {
  fetch: async (request) => (request.method === 'POST' && console.log(await request.text()), Response.json({ keys: [] }, { status: request.url.includes('sign-in') ? 401 : 200 })),
  scheduled() {},
}`
const TITLES = [
  'Draft the launch post',
  'Fix the sign-up e-mail',
  'Order stickers',
  'Review the pricing page',
  'Record a demo',
  'Translate the app',
  'Book the venue',
  'Test on a slow phone',
  'Update the screenshots',
  'Renew the domain',
  'Write release notes',
  'Plan the offsite',
]
const ROWS = [
  `INSERT INTO auth_user SELECT lower(value), 1790000000000 + key * 9e7, 0, value, lower(value) || '@example.org', 1, NULL FROM json_each('["Anna","Ben"]')`,
  "INSERT INTO teams VALUES ('launch', 'Launch', 'board:anna'), ('office', 'Office', 'board:ben')",
  "INSERT INTO members SELECT id, substr(owner, 7) || '@example.org', owner FROM teams",
  `INSERT INTO tasks SELECT 't' || key, team, value, '["todo","doing","done"]' ->> (key % 3), email, 1790000000000 + key * 31415926, 0, NULL
    FROM json_each('${JSON.stringify(TITLES)}') JOIN members ON team = iif(key < 11, 'launch', 'office')`,
  `UPDATE tasks SET hasPhoto = 1, photo = x'${readFileSync(join(ROOT, 'docs/images/board.png'), 'hex')}' WHERE id = 't0'`,
]

export async function startBoard() {
  const cwd = await temporaryDirectory('board')
  const secretFile = join(cwd, 'secret')
  writeFileSync(secretFile, SECRET, { mode: 0o600 })
  const nodes: ProcessNode[] = []
  let site = ''
  for (const id of ['node1', 'node2', 'node3']) {
    const [http = 0, raft = 0, p2p = 0, gateway] = await freePorts(4)
    const flags = ['--app', 'board=http://localhost', '--gateway-addr', `127.0.0.1:${gateway}`]
    const node = new ProcessNode({
      id,
      dataDir: join(cwd, id),
      secretFile,
      secret: SECRET,
      ports: { http, raft, p2p, ws: 0 },
      flags,
    })
    node.start(nodes[0]?.raftAddress)
    nodes.push(node)
    site = `http://localhost:${gateway}`
    await waitFor(`${id} is ready`, () => node.ready(), { servers: nodes })
  }
  const template = join(ROOT, 'examples/board')
  const settings = JSON.parse(readFileSync(join(template, 'debros.json'), 'utf8'))
  cpSync(join(template, 'migrations'), join(cwd, 'migrations'), { recursive: true })
  writeFileSync(join(cwd, 'server.js'), SERVER)
  writeFileSync(
    join(cwd, 'debros.json'),
    JSON.stringify({ ...settings, files: undefined, server: 'server.js', schedules: ['*/15 * * * * *'] }),
  )
  const env = { DEBROS_URL: site, DEBROS_DEPLOY_KEY: deployKeyOf(SECRET, 'board', 1) }
  await promisify(execFile)(process.execPath, [join(ROOT, 'dist/cli/main.js'), 'deploy'], { cwd, env })

  const url = `${nodes[0]?.url}/console/`
  const headers = {
    authorization: `Basic ${btoa(`operator:${operatorOf(SECRET).password}`)}`,
    'x-namespace': 'board',
  }
  async function call(name: string, body: object) {
    const text = await (
      await fetch(`${url}api/${name}`, { method: 'POST', headers, body: JSON.stringify(body) })
    ).text()
    if (text.includes('"error"')) throw new Error(text)
    return JSON.parse(text)
  }
  const sql = async (sql: string) => (await call('sql', { statements: [{ sql }] })).results[0].rows
  for (const statement of ROWS) await sql(statement)
  return {
    nodes,
    url,
    sql,
    /** The app on the last node. */
    site,
    issue: async (right: string): Promise<string> =>
      (await call('key-issue', { name: right, rights: [right] })).text,
    async [Symbol.asyncDispose]() {
      await Promise.all(nodes.map((node) => node.kill()))
      await removeDirectory(cwd)
    },
  }
}
