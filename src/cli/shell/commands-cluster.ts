/** Dot commands that show the state of the cluster, and change its members, leader and snapshots. */

import { spawn } from 'node:child_process'
import { open } from 'node:fs/promises'
import { errorMessage } from '../../base/index.ts'
import { currentTunnel } from '../connect/tunnel.ts'
import {
  asArray,
  askJson,
  askText,
  asObject,
  numberText,
  requestFailed,
  responseText,
  succeeded,
} from '../http/responses.ts'
import { renderTree } from '../terminal/rows.ts'
import { type CommandArguments, type DotCommand, usageError } from './dot-command.ts'
import type { ShellSession } from './session.ts'

const JSON_BODY = { 'Content-Type': 'application/json' }

export const CLUSTER_COMMANDS: readonly DotCommand[] = [
  {
    name: '.status',
    usage: '[KEY]',
    summary: 'Show status and diagnostics of the connected node, or the part under KEY',
    run: (session, args) => showDocument(session, 'status', args),
  },
  {
    name: '.expvar',
    usage: '[KEY]',
    summary: 'Show counters of the connected node, or those under KEY',
    run: (session, args) => showDocument(session, 'debug/vars', args),
  },
  {
    name: '.nodes',
    usage: '[all]',
    summary: "Show the voting nodes and their reachability; 'all' shows every node",
    completes: ['all'],
    run: async (session, { optional }) => {
      const query: Record<string, string> = optional === undefined ? {} : { nonvoters: '' }
      await printTree(session, asObject(await ask(session, 'nodes', query)))
    },
  },
  {
    name: '.leader',
    summary: 'Show the leader of the cluster',
    run: async (session) => {
      const nodes = Object.entries(asObject(await ask(session, 'nodes')))
      const leader = nodes.find(([, node]) => asObject(node).leader === true)
      if (leader === undefined) throw requestFailed('no leader found')
      await printTree(session, Object.fromEntries([leader]))
    },
  },
  {
    name: '.ready',
    summary: 'Show whether the connected node is ready',
    run: async (session) => {
      const { endpoint, signal } = session
      const response = await succeeded(await endpoint.call({ path: 'readyz', signal }), [200, 503])
      const reasons = await responseText(response)
      await session.printLine(response.status === 200 ? 'ready' : 'not ready')
      if (response.status !== 200) await session.confirm(reasons.trimEnd())
    },
  },
  {
    name: '.extensions',
    summary: 'Show loaded SQLite extensions',
    run: async (session) => {
      const { names } = asObject(await ask(session, 'status', { key: 'extensions' }))
      await session.print(asArray(names).map((name) => `${name}\n`))
    },
  },
  {
    name: '.sysdump',
    usage: 'FILE',
    summary: 'Write the diagnostics of all nodes to FILE',
    completes: 'files',
    run: async (session, args) => writeDiagnostics(session, args.file('an output file for the diagnostics')),
  },
  {
    name: '.remove',
    usage: 'NODEID',
    summary: 'Remove node NODEID from the cluster',
    run: async (session, args) => {
      const { endpoint, signal } = session
      const id = args.required('the ID of the node to remove')
      const body = JSON.stringify({ id })
      await askText(endpoint, { method: 'DELETE', path: 'remove', headers: JSON_BODY, body, signal })
      await session.confirm(`node ${id} is no longer a member`)
    },
  },
  voteCommand('promote', 'voter'),
  voteCommand('demote', 'read replica'),
  {
    name: '.web',
    summary: "Open the connected node's console in a browser",
    run: async (session) => {
      const url = session.endpoint.urlOf('console/')
      await session.printLine(`opening ${url}`)
      const program = process.platform === 'darwin' ? 'open' : 'xdg-open'
      // Without a desktop, the printed URL is all that the user gets.
      spawn(program, [url], { stdio: 'ignore', detached: true })
        .on('error', () => {})
        .unref()
    },
  },
  {
    name: '.stepdown',
    usage: '[NODEID]',
    summary: 'Transfer leadership to node NODEID, or to any other voter',
    run: async (session, { optional: id }) => {
      const { endpoint, signal } = session
      const target = id === undefined ? {} : { headers: JSON_BODY, body: JSON.stringify({ id }) }
      await askText(endpoint, { method: 'POST', path: 'leader', query: { wait: 'true' }, ...target, signal })
      await session.confirm(id === undefined ? 'leadership transferred' : `node ${id} is now the leader`)
    },
  },
  {
    name: '.snapshot',
    usage: '[TRAILINGLOGS]',
    summary: 'Take a Raft snapshot on the connected node; keep TRAILINGLOGS entries of its log',
    run: async (session, { optional }) => {
      const { endpoint, signal } = session
      const trailing = optional ?? '0'
      if (!/^\d+$/.test(trailing)) throw usageError(`invalid trailing logs value: ${trailing}`)
      const query = { trailing_logs: trailing }
      const response = await endpoint.call({ method: 'POST', path: 'snapshot', query, signal })
      const { status } = await succeeded(response, [200, 204])
      await responseText(response)
      await session.confirm(status === 204 ? 'no new log entries since the last snapshot' : 'snapshot taken')
    },
  },
  {
    name: '.reap',
    summary: 'Delete old snapshots of the connected node',
    run: async (session) => {
      const { endpoint, signal } = session
      const reaped = asObject(await askJson(endpoint, { method: 'POST', path: 'reap', signal }))
      const [snapshots, wals] = [numberText(reaped.snapshots_reaped), numberText(reaped.wals_checkpointed)]
      await session.printLine(`snapshots reaped: ${snapshots}, WALs checkpointed: ${wals}`)
    },
  },
]

function voteCommand(path: 'promote' | 'demote', role: string): DotCommand {
  return {
    name: `.${path}`,
    usage: 'NODEID',
    summary: `Make node NODEID a ${role}`,
    run: async (session, args) => {
      const { endpoint, signal } = session
      const id = args.required(`the ID of the node to ${path}`)
      await askText(endpoint, {
        method: 'POST',
        path,
        headers: JSON_BODY,
        body: JSON.stringify({ id }),
        signal,
      })
      await session.confirm(`node ${id} is now a ${role}`)
    },
  }
}

async function ask(
  { endpoint, signal }: ShellSession,
  path: string,
  query: Readonly<Record<string, string>> = {},
): Promise<unknown> {
  return await askJson(endpoint, { path, query, signal })
}

async function printTree(session: ShellSession, document: Readonly<Record<string, unknown>>): Promise<void> {
  await session.print([renderTree(document)])
}

/** Prints the JSON document at an API path, or only the given key. A dotted key selects a nested value. */
async function showDocument(
  session: ShellSession,
  path: string,
  { optional: key }: CommandArguments,
): Promise<void> {
  const document = asObject(await ask(session, path))
  if (key === undefined) return await printTree(session, document)
  const value = Object.hasOwn(document, key)
    ? document[key]
    : key.split('.').reduce((at: unknown, name) => asObject(at)[name], document)
  if (value === undefined)
    throw usageError(`unknown key ${key}; available keys: ${Object.keys(document).sort().join(', ')}`)
  await printTree(session, { [key]: value })
}

const DIAGNOSTICS = ['status?pretty', 'nodes?pretty', 'readyz', 'debug/vars'] as const

/**
 * Writes the diagnostics of all nodes, or of a tunnel's member, to a file. An unreachable node is noted there, and does
 * not stop the rest.
 */
async function writeDiagnostics(session: ShellSession, path: string): Promise<void> {
  const nodes = Object.values(asObject(await ask(session, 'nodes', { nonvoters: '' }))).map(asObject)
  const tunnel = currentTunnel()
  await using file = await open(path, 'w', session.fileMode)
  for (const api of tunnel === undefined ? nodes.map((node) => node.api_addr) : [tunnel.api]) {
    if (typeof api !== 'string' || api === '') continue
    for (const document of DIAGNOSTICS) {
      const url = `${api}/${document}`
      await file.writeFile(`\n=========================================\nURL: ${url}\n`)
      await file.writeFile(await describe(session, url))
    }
  }
}

async function describe({ endpoint, signal }: ShellSession, url: string): Promise<string> {
  try {
    const response = await endpoint.get(new URL(url), signal)
    return `Status: ${response.statusLine}\n\n${await responseText(response)}`
  } catch (error) {
    signal.throwIfAborted()
    return `Status: ${errorMessage(error)}\n\n`
  }
}
