/** Calls between the nodes that host an app. */
import { readFile } from 'node:fs/promises'
import { errorMessage } from '../base/index.ts'
import type { Member } from '../raft/index.ts'
import { APP_START_MS } from './app-process.ts'
import type { NodePlatform } from './format/index.ts'
import type { PreparedState, RunningApp } from './running-app.ts'
import type { HostingNode } from './types.ts'

const METHOD = 'deployments/call'
const QUICK_MS = 3_000

const CALLS = {
  ping: (app: RunningApp, _: null) => app.node.cluster.ready && app.hasSecret,
  clock: (_app: RunningApp, _: null) => Date.now(),
  health: (app: RunningApp, _: null) => app.health,
  socketUses: (app: RunningApp, _: null) => [...(app.live?.socketUses ?? [])],
  challenge: (app: RunningApp, { host, token }: { readonly host: string; readonly token: string }) =>
    app.challengeResponse(host, token),
  platform: (_app: RunningApp, _: null) => ownPlatform(),
  prepare: (app: RunningApp, argument: PreparedState) => app.prepare(argument),
  sync: (app: RunningApp, _: null) => app.catchUp(),
  logs: (app: RunningApp, cursors: Readonly<Record<string, number>>) =>
    app.log.after(cursors[app.node.selfId] ?? 0),
}
type Calls = typeof CALLS

interface MemberResponse<Name extends keyof Calls> {
  readonly member: Member
  readonly result?: Awaited<ReturnType<Calls[Name]>>
  readonly error?: string
}

async function ownPlatform(): Promise<NodePlatform> {
  const { platform: os, arch: cpu, versions } = process
  const platform = { os, cpu, version: versions.node, abi: versions.modules }
  if (os !== 'linux') return platform
  // `process.report` would tell too, but blocks Raft's thread.
  const libraries = await readFile('/proc/self/maps', 'utf8')
  return { ...platform, libc: libraries.includes('/ld-musl-') ? 'musl' : 'glibc' }
}

async function respond(app: RunningApp, name: keyof Calls, argument: unknown): Promise<object> {
  try {
    return { result: await CALLS[name](app, argument as never) } // `callMembers` has type-checked the argument
  } catch (error) {
    return { error: errorMessage(error) }
  }
}

export function serveMembers({ rpc }: HostingNode, apps: ReadonlyMap<string, RunningApp>): void {
  rpc.handle(METHOD, 'member', async (bytes) => {
    const [namespace, name, argument] = JSON.parse(Buffer.from(bytes).toString())
    const app = apps.get(namespace)
    return Buffer.from(JSON.stringify(app === undefined ? null : await respond(app, name, argument)))
  })
}

/**
 * Makes the call on every member, including this node. The result omits members that do not respond or do not host the
 * app.
 */
export async function callMembers<Name extends keyof Calls>(
  app: RunningApp,
  name: Name,
  argument: Parameters<Calls[Name]>[1],
  members: readonly Member[] = app.node.consensus.config.members,
): Promise<readonly MemberResponse<Name>[]> {
  const { rpc, selfId } = app.node
  const request = Buffer.from(JSON.stringify([app.site.namespace, name, argument]))
  const timeoutMs = name === 'prepare' ? 3 * APP_START_MS : QUICK_MS
  const responses = members.map(async (member) => {
    const response = await (member.id === selfId
      ? respond(app, name, argument)
      : rpc.call(member, METHOD, request, { timeoutMs }).then(
          (bytes) => JSON.parse(Buffer.from(bytes).toString()),
          () => null,
        ))
    return response === null ? [] : { ...response, member }
  })
  return (await Promise.all(responses)).flat()
}
