import { availableParallelism } from 'node:os'
import { DEFAULT_LOGIN_LIMITS, LoginLimiter } from '../auth/index.ts'
import { withDefaults } from '../base/index.ts'
import {
  createHttpServer,
  type FrontProgram,
  type FrontThreadsInit,
  type HttpServer,
  PacedRefusals,
} from '../http/index.ts'
import { createApplication } from './application.ts'
import { DEFAULT_RQLITE_VERSION, REFUSALS_PER_SECOND } from './defaults.ts'
import { declareCounters } from './handlers/counter-names.ts'
import { LookupPart } from './lookup-part.ts'
import { PragmaReader } from './pragmas.ts'
import type { HttpBuildInfo, RqliteServerComponents, RqliteServerInit } from './types.ts'

const UNKNOWN_BUILD: HttpBuildInfo = { version: 'unknown', commit: '', buildTime: '' }
/** Writes keep the main thread, the SQL thread and the log's busy. With fewer processors, front threads take their time. */
const PROCESSORS_TO_SPARE = 4

/** The rqlite-compatible HTTP API of a node. Does no I/O until `start`. */
export function createRqliteServer(
  { node, logger, counters, spawnFront }: RqliteServerComponents,
  init: RqliteServerInit,
): HttpServer {
  const { rqliteVersion = DEFAULT_RQLITE_VERSION, build = UNKNOWN_BUILD } = init
  const { allowOrigin, authorizer, tls, discovery, limits } = init
  declareCounters(counters)
  return createHttpServer(
    {
      logger,
      counters,
      createApplication: (host) =>
        createApplication(
          {
            host,
            node,
            logger,
            counters,
            authorizer,
            logins: new LoginLimiter(withDefaults(DEFAULT_LOGIN_LIMITS, limits)),
            allowOrigin,
            tls,
            discovery,
            build,
            startedAt: new Date(),
            pragmas: new PragmaReader(),
            refusals: new PacedRefusals(REFUSALS_PER_SECOND),
          },
          rqliteVersion,
          init.console,
        ),
    },
    {
      ...init,
      build,
      refusalHeaders: { 'X-RQLITE-VERSION': rqliteVersion },
      threads: spawnFront && frontThreads({ node, spawn: spawnFront }, init.threads),
    },
  )
}

function frontThreads(
  { node, spawn }: { readonly node: RqliteServerComponents['node']; readonly spawn: FrontProgram['spawn'] },
  given: number | undefined,
): FrontThreadsInit | undefined {
  const count = given ?? Math.max(2, availableParallelism())
  if (count < 2) return undefined
  const open: FrontProgram['open'] = (post) => new LookupPart(() => node()?.lookups, post)
  const byLoad = availableParallelism() >= PROCESSORS_TO_SPARE ? 'for any load' : 'for look-ups'
  return { program: { spawn, open }, count, when: given === undefined ? byLoad : 'always' }
}
