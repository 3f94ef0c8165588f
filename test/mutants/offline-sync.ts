import { type Bug, edit, unit } from './mutant.ts'

const RUN = 'src/sql/conflicts/write-run.ts'
const RESTORED = 'src/sql/sync/restored-devices.ts'
const WRITES = unit('sim/devices', 'devices - each write does what its user meant, once, or is listed')
const RESTORES = unit(
  'sim/devices',
  'devices - no device undoes a restore, and each lists what the restore undid',
)

/** Ways to lose or misplace an offline write, which the simulator of devices must notice. */
export const OFFLINE_SYNC: readonly Bug[] = [
  {
    id: 'R60',
    title: 'an offline write is done although it did nothing, hit other rows, or undid a restore',
    mutants: [
      {
        what: 'a statement that changes no row in the cluster is done',
        edits: [edit(RUN, 'if (!expected.count) return', 'if (!expected.count || count === 0) return')],
        caughtBy: [WRITES],
      },
      {
        what: 'a cascade deletes the originals of a rejected copy',
        edits: [edit('src/sql/sync/lost-copies.ts', 'reached.has(table)', 'named.has(table)')],
        caughtBy: [unit('unit/sql/sync/lost-copies', 'lost copies - a cascade spares the originals too')],
      },
      {
        what: 'a rejected write is done once it was dismissed',
        edits: [
          edit(
            'src/client/replica/host/write-queue.ts',
            'if (write !== undefined) return write.outcome',
            "if (write !== undefined) return write.isDismissed ? { kind: 'done' } : write.outcome",
          ),
        ],
        caughtBy: [WRITES],
      },
      {
        what: 'closing a replica takes its writes in flight for unsent',
        edits: [
          edit(
            'src/client/replica/host/replica-sync.ts',
            'this.#lifetime.abort(threadEnded())',
            "this.#lifetime.abort(new DebrosError('REPLICA_CLOSED', 'closed'))",
          ),
        ],
        caughtBy: [unit('unit/client/replica/control', 'remembers that a write in flight was sent')],
      },
      {
        what: 'new rows may get other keys in the cluster than on the device',
        edits: [edit(RUN, '? shown.isSubsetOf(written) :', '? written.size > 0 :')],
        caughtBy: [WRITES],
      },
      {
        what: 'the write of a partial replica runs on the whole table',
        edits: [edit('src/sql/sync/device-writes.ts', 'parts: effects?.parts ?? []', 'parts: []')],
        caughtBy: [WRITES],
      },
      {
        what: 'only the last write that a restore undid is rejected',
        edits: [edit(RESTORED, 'one.number >= number', 'one.number === number')],
        caughtBy: [RESTORES],
      },
      {
        what: 'a second restore forgets how far a device was before the first',
        edits: [edit(RESTORED, 'Math.max(most, one.number)', 'most')],
        caughtBy: [
          unit(
            'unit/sql/sync/restored-devices',
            'restored devices - a second restore keeps the record of the first',
          ),
        ],
      },
    ],
  },
]
