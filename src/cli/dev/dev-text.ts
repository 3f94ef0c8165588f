/** The texts that `debros dev` prints. */
import { type Io, paint, type Style } from '../io.ts'
import { commandLine, type DevNode, httpUrl, webAddresses } from './dev-plan.ts'

const NODE_STYLES: readonly Style[] = ['green', 'yellow', 'blue', 'magenta', 'cyan']

/** The prefix for a node's output lines, such as `node1 │ `, in the node's colour. */
export function linePrefix(io: Pick<Io, 'colors'>, name: string, index: number, width: number): string {
  return paint(io, NODE_STYLES[index % NODE_STYLES.length] ?? 'white', `${name.padEnd(width)} │ `)
}

/** Splits a stream of chunks into lines. `end` flushes a final unterminated line. */
export class LineSplitter {
  readonly #onLine: (line: string) => void
  #rest = ''

  constructor(onLine: (line: string) => void) {
    this.#onLine = onLine
  }

  push(chunk: string): void {
    const lines = (this.#rest + chunk).split('\n')
    this.#rest = lines.pop() ?? ''
    for (const line of lines) this.#onLine(line)
  }

  end(): void {
    if (this.#rest !== '') this.#onLine(this.#rest)
    this.#rest = ''
  }
}

interface RunningDevNode {
  readonly node: DevNode
  readonly pid: number | undefined
}

/** The port at which clients look for the first node by default. */
const CLIENT_PORT = 4001

/** Shown once the cluster is ready. The indented lines can be pasted into a shell. */
export function readyText(
  running: readonly RunningDevNode[],
  dataDir: string,
  program: readonly string[],
): string[] {
  const [first] = running
  const last = running.at(-1)
  if (first === undefined || last === undefined) return []
  const post = (node: DevNode, path: string, body: string) =>
    `  ${commandLine(['curl', '-s', httpUrl(node) + path, '-d', body])}`
  const isUsual = first.node.p2pPort === CLIENT_PORT
  const peers = isUsual ? [] : ['--peers', running.map(({ node }) => `127.0.0.1:${node.p2pPort}`).join(',')]
  const client = (args: readonly string[]) => `  ${commandLine([...program, ...args, ...peers])}`
  const table = running.map(
    ({ node, pid }) =>
      `${node.name.padEnd(7)} HTTP ${httpUrl(node)}   Raft ${node.raftPort}   P2P ${node.p2pPort}   pid ${pid ?? '?'}`,
  )
  return [
    `The cluster is ready: ${running.length} ${running.length === 1 ? 'node' : 'nodes'}, data in ${dataDir}`,
    '',
    ...table,
    '',
    `Console: ${httpUrl(first.node)}/console/`,
    ...(first.node.gatewayPort === undefined
      ? []
      : [`Gateway for apps: http://127.0.0.1:${first.node.gatewayPort}`]),
    ...webAddresses(first.node).map((address) => `Browsers connect to ${address}`),
    '',
    'Create a table and write to it:',
    post(first.node, '/db/execute', '["CREATE TABLE IF NOT EXISTS foo (id INTEGER PRIMARY KEY, name TEXT)"]'),
    post(first.node, '/db/execute', '[["INSERT INTO foo(name) VALUES(?)", "fiona"]]'),
    ...(last === first ? ['Read it:'] : ['Read it from another node:']),
    post(last.node, '/db/query?level=linearizable&pretty', '["SELECT * FROM foo"]'),
    'Or type SQL:',
    `  ${commandLine([...program, 'shell', '--api', httpUrl(first.node)])}`,
    'Store a value under a key, and read it:',
    client(['storage', 'put', 'greeting', 'hello']),
    client(['storage', 'get', 'greeting']),
    'Look at the cluster:',
    `  ${commandLine([...program, 'status', '--api', httpUrl(first.node)])}`,
    ...(last === first
      ? []
      : [`Kill a node (${last.node.name}) and see the others continue:`, `  kill -9 ${last.pid ?? '?'}`]),
    '',
    'Ctrl-C stops everything; the data stays for the next time.',
  ]
}

/** The maximum width of a horizontal rule, so that it fits in a narrow terminal. */
const RULE_COLUMNS_MAX = 80

/** Frames the lines with a horizontal rule above and below. There are no side borders, so whole lines can be copied. */
export function boxed(lines: readonly string[]): string {
  const rule = '─'.repeat(Math.min(RULE_COLUMNS_MAX, Math.max(...lines.map((line) => line.length))))
  return [rule, ...lines, rule].join('\n')
}

export function endedText(node: DevNode, how: string, program: readonly string[]): string[] {
  return [
    `${node.name} has ended (${how}). Start it again, in another terminal, with:`,
    `  ${commandLine([...program, ...node.args])}`,
  ]
}
