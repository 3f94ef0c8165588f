/** On the main thread: what an I/O worker calls to serve the apps. Its other end is `workers/bridged-apps.ts`. */
import { assert } from '../base/index.ts'
import type { InterceptedRequest } from '../server/http/index.ts'
import type { Manifest } from './format/index.ts'
import type { HostedApps } from './hosted-apps.ts'
import type { LoadTable } from './load.ts'
import type { AppRelease } from './release.ts'

export interface ProcessView {
  readonly directory: string
  readonly load: LoadTable
  /** Whether this worker is the one that serves the process's reads. */
  readonly sendsReads: boolean
}

export interface ReleaseView {
  readonly id: number
  /** Left out if the worker has it. */
  readonly manifest: Manifest | undefined
  readonly load: LoadTable
  readonly running: readonly ProcessView[]
}

export type AppBridge = ReturnType<typeof bridgeTo>

type For<Args> = Args & { readonly app: string }

export function bridgeTo(apps: HostedApps, thread: number, ioWorkers: number) {
  const appOf = (name: string) => {
    const [hosted, served] = [apps.all.get(name), apps.get(name)]
    assert(hosted !== undefined && served !== undefined, 'a worker only names the apps of its view')
    return { hosted, served }
  }
  const viewOf = ({ id, manifest, load, running }: AppRelease, known: readonly number[]): ReleaseView => ({
    id,
    manifest: known.includes(id) ? undefined : manifest,
    load: load.table,
    running: running.map(({ directory, load, number }) => ({
      directory,
      load: load.table,
      sendsReads: 1 + (number % ioWorkers) === thread,
    })),
  })
  const startedIn = (app: string, directory: string) =>
    appOf(app).hosted.live?.started.find((one) => one.directory === directory)
  return {
    /** `known` are the releases whose manifests the worker has. */
    view: (known: readonly number[]) => ({
      revision: Atomics.load(apps.revision, 0),
      isOpen: apps.isOpen,
      apps: [...apps.all].map(([name, { hasSecret, node, live }]) => ({
        name,
        hasSecret,
        isReady: node.cluster.ready,
        localUrl: node.localGatewayUrl,
        live: live && viewOf(live, known),
      })),
    }),
    untilOpen: async () => await apps.untilCurrent(),
    /** Resolves with false if the app has no server code. */
    untilProcess: async (app: string) => (await appOf(app).hosted.live?.process()) !== undefined,
    readiness: (only: string | undefined) => apps.readiness(only),
    certificateOf: (name: string) => apps.certificateOf(name),
    callerOf: ({ app, token, ip }: For<{ token: string; ip: string }>) =>
      appOf(app).served.callerOf(token, ip),
    keptFile: ({ app, path }: For<{ path: string }>) => appOf(app).served.keptFile(path),
    // A copy, because cloning a view would clone all of its buffer.
    chunk: async ({ app, hash }: For<{ hash: string }>) =>
      new Uint8Array(await appOf(app).served.contents.chunk(hash)),
    part: ({ app, hash, offset, bytes }: For<{ hash: string; offset: number; bytes: number }>) =>
      appOf(app).served.contents.readPart(hash, offset, new Uint8Array(bytes)),
    log: ({ app, text }: For<{ text: string }>) => appOf(app).served.log.add(text),
    report: (requests: readonly InterceptedRequest[]) => requests.forEach(apps.report),
    offerReads: ({ app, directory }: For<{ directory: string }>) => startedIn(app, directory)?.offerReads(),
    used: ({ app, kind }: For<{ kind: string }>) => void appOf(app).hosted.live?.socketUses.add(kind),
    close(): void {
      for (const { releases } of apps.all.values())
        for (const release of releases)
          for (const { load } of [release, ...release.started]) load.forget(thread)
    },
  }
}
