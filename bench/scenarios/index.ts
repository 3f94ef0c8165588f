/** In the order in which they are run and reported. */

import type { Scenario } from '../types.ts'
import { answers } from './answers.ts'
import { app } from './app.ts'
import { archive } from './archive.ts'
import { bulk } from './bulk.ts'
import { clients } from './clients.ts'
import { deployedApp } from './deployed-app.ts'
import { disk } from './disk.ts'
import { eventLoop } from './event-loop.ts'
import { failover } from './failover.ts'
import { follow } from './follow.ts'
import { gateway } from './gateway.ts'
import { growth } from './growth.ts'
import { inside } from './inside.ts'
import { large } from './large.ts'
import { hrana, transactions } from './libsql.ts'
import { memory } from './memory.ts'
import { mixed } from './mixed.ts'
import { namespaces } from './namespaces.ts'
import { offlineSync } from './offline-sync.ts'
import { overload } from './overload.ts'
import { overview } from './overview.ts'
import { pages } from './pages.ts'
import { pubsub } from './pubsub.ts'
import { readFlood } from './read-flood.ts'
import { reads } from './reads.ts'
import { reconnect } from './reconnect.ts'
import { restart } from './restart.ts'
import { ruleGrowth } from './rule-growth.ts'
import { rules } from './rules.ts'
import { stalls } from './stalls.ts'
import { liveRules, teamRules } from './team-rules.ts'
import { tenants } from './tenants.ts'
import { threads } from './threads.ts'
import { wakeUps } from './wake-ups.ts'
import { webServer } from './web-server.ts'
import { writes } from './writes.ts'

export const SCENARIOS: readonly Scenario[] = [
  pages,
  overview,
  app,
  writes,
  bulk,
  inside,
  reads,
  clients,
  pubsub,
  follow,
  gateway,
  hrana,
  transactions,
  rules,
  teamRules,
  liveRules,
  ruleGrowth,
  offlineSync,
  deployedApp,
  webServer,
  archive,
  threads,
  readFlood,
  mixed,
  wakeUps,
  eventLoop,
  failover,
  stalls,
  overload,
  restart,
  reconnect,
  memory,
  disk,
  answers,
  growth,
  large,
  namespaces,
  tenants,
]
