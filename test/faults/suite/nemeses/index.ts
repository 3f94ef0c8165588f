/** All nemeses, by name. */

import { clocks } from './clocks.ts'
import { DISKS } from './disks.ts'
import { fillDisks } from './fill-disks.ts'
import { LINKS } from './links.ts'
import { damage, members } from './members.ts'
import type { Nemesis } from './nemesis.ts'
import { checkpoints, snapshots, transfers } from './operators.ts'
import { PARTITIONS } from './partitions.ts'
import { power } from './power.ts'
import { kill, outages, pause, pauseLeader, restarts } from './processes.ts'

export const NEMESES: readonly Nemesis[] = [
  ...[kill, pause, restarts, power],
  ...PARTITIONS,
  ...LINKS,
  ...DISKS,
  ...[clocks, members, damage, snapshots, transfers, pauseLeader],
  ...[checkpoints, outages, fillDisks],
]

/** After these, a node may rightly find corrupt data. */
export const CORRUPTING: readonly Nemesis[] = [power, ...DISKS, damage]

export { type Attack, type Nemesis, shuffled } from './nemesis.ts'
