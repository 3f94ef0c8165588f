/** The template as `debros init` writes it: installed, built, and deployed on one node. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { deployKeyOf, operatorOf } from '../../../src/deploy/format/index.ts'
import { freePorts } from '../../../src/testing/free-ports.ts'
import { removeDirectory, temporaryDirectory } from '../../processes/children.ts'
import { ProcessNode } from '../../processes/node.ts'
import { waitFor } from '../../processes/wait.ts'
import { ROOT } from '../../samples/pages.ts'
import { Terminal } from '../tutorial/terminal.ts'

const SECRET = 'the secret of this test cluster'
const INSTALL = `(cd '${ROOT}'; npm pack --silent --pack-destination "$OLDPWD")
  node '${ROOT}/dist/cli/main.js' init board --package ./*.tgz
  (cd board; npm install)`

export type Site = Awaited<ReturnType<typeof startSite>>

export async function startSite(stack: AsyncDisposableStack) {
  const cwd = await temporaryDirectory('board')
  stack.defer(() => removeDirectory(cwd))
  const secretFile = join(cwd, 'secret')
  writeFileSync(secretFile, SECRET, { mode: 0o600 })
  const [http = 0, raft = 0, p2p = 0, gateway] = await freePorts(4)
  const url = `http://localhost:${gateway}`
  const node = new ProcessNode({
    id: 'node1',
    dataDir: join(cwd, 'node1'),
    secretFile,
    secret: SECRET,
    ports: { http, raft, p2p, ws: 0 },
    flags: ['--app', `board=${url}`, '--gateway-addr', `127.0.0.1:${gateway}`],
  })
  node.start()
  stack.defer(() => node.kill())
  await waitFor('the node is ready', () => node.ready(), { servers: [node] })

  const env = { ...process.env, DEBROS_URL: url, DEBROS_DEPLOY_KEY: deployKeyOf(SECRET, 'board', 1) }
  // With Vitest's NODE_ENV, Vite would make a development build.
  const terminal = new Terminal(cwd, { ...env, NODE_ENV: undefined })
  stack.defer(() => terminal.signal('SIGTERM'))
  await terminal
    .run(`${process.env.INSTALLED ? 'cp -a "$INSTALLED" board' : INSTALL}
      cd board; npm run deploy; npm run logs &`)
    .catch((cause) => Promise.reject(new Error(terminal.output, { cause })))

  /** Bypasses the rules, and returns all values. */
  async function sql(sql: string): Promise<unknown[]> {
    const headers = {
      authorization: `Basic ${btoa(`operator:${operatorOf(SECRET).password}`)}`,
      'x-namespace': 'board',
    }
    const body = JSON.stringify({ statements: [{ sql }] })
    const text = await (await fetch(`${node.url}/console/api/sql`, { method: 'POST', headers, body })).text()
    if (text.includes('"error"')) throw new Error(text)
    return JSON.parse(text).results[0].rows?.flat() ?? []
  }

  /** The code in the mail that `request` causes. */
  async function codeFor(email: string, request: () => Promise<void>): Promise<string> {
    const from = terminal.output.length
    await request()
    const mail = new RegExp(`Mail to ${email}: Your code is (\\d{10})`)
    const look = async () => mail.exec(terminal.output.slice(from))?.[1]
    return await waitFor(`the mail to ${email}`, look, { servers: [node] })
  }

  return { url, sql, codeFor }
}
