/** Calls between the nodes that host an app. */
import { readFile } from 'node:fs/promises'
import { errorMessage } from '../base/index.ts'
import type { Member } from '../raft/index.ts'
import { APP_START_MS } from './app-process.ts'
import type { NodePlatform } from './format/index.ts'
import type { HostedApp } from './hosted-app.ts'
import type { HostingNode } from './types.ts'

const METHOD = 'deployments/call'
const QUICK_MS = 3_000

const CALLS = {
  ping: (app: HostedApp, _: null) => app.node.cluster.ready && app.hasSecret,
  clock: (_app: HostedApp, _: null) => Date.now(),
  health: (app: HostedApp, _: null) => app.health,
  socketUses: (app: HostedApp, _: null) => [...(app.live?.socketUses ?? [])],
  challenge: (app: HostedApp, { host, token }: { readonly host: string; readonly token: string }) =>
    app.certificates.challengeResponse(app, host, token),
  platform: (_app: HostedApp, _: null) => ownPlatform(),
  prepare: (app: HostedApp, argument: Parameters<HostedApp['prepare']>[0]) => app.prepare(argument),
  sync: (app: HostedApp, _: null) => app.catchUp(),
  logs: (app: HostedApp, cursors: Readonly<Record<string, number>>) =>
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

async function respond(app: HostedApp, name: keyof Calls, argument: unknown): Promise<object> {
  try {
    return { result: await CALLS[name](app, argument as never) } // `callMembers` has type-checked the argument
  } catch (error) {
    return { error: errorMessage(error) }
  }
}

export function serveMembers({ rpc }: HostingNode, apps: ReadonlyMap<string, HostedApp>): void {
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
  app: HostedApp,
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
