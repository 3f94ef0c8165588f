import { type Bug, edit, unit } from './mutant.ts'

const WRITER = 'src/sql/pages/page-writer.ts'
const STORE = 'src/sql/pages/page-store.ts'
const LEVEL = 'src/kv/leveldb/level-checkpoints.ts'
const PAGES = unit(
  'sim/pages',
  'pages - every row survives checkpoints, space return and crashes at any wait',
)
const KV = unit(
  'sim/kv-checkpoints',
  'key-value checkpoints - no crash at any wait loses what a checkpoint has stored',
)
const OFF_SITE = unit(
  'sim/off-site',
  'off-site archive - every catalog restores one true history, whoever writes and whatever fails',
)

/** R33 */
export const CHECKPOINTS: readonly Bug[] = [
  {
    id: 'R33',
    title: 'acknowledged writes are missing after a restart from a checkpoint, or in a restore',
    mutants: [
      {
        what: 'a slot that was freed and reused while a checkpoint wrote it counts as written',
        edits: [
          edit(
            WRITER,
            'this.#mark(run, WRITING, CLEAN)',
            'this.#marks.fill(CLEAN, run.first, run.first + run.count)',
          ),
        ],
        // Some of the seeds of `release:check`.
        caughtBy: [PAGES, { kind: 'seeds', first: 1250, count: 75, nodes: '1-7' }],
      },
      {
        what: 'the last pages of a checkpoint are not synced',
        edits: [edit(WRITER, 'await disk.sync() // also covers slabs evicted meanwhile', '')],
        caughtBy: [PAGES],
      },
      {
        what: 'the slots of the last checkpoint are reused once the next one begins',
        edits: [edit(STORE, 'splice(0, this.#durable.length - 1)', 'splice(0)')],
        caughtBy: [PAGES],
      },
      {
        what: 'space return forgets that a branch shares a page that it has moved',
        edits: [edit(STORE, 'if (isShared) this.#sharers.add(moved)\n    else this', 'if (!isShared) this')],
        caughtBy: [PAGES],
      },
      {
        what: 'a key-value checkpoint does not notice a compaction while it copies the files',
        edits: [edit(LEVEL, 'if ((await sizeOf(join(this.#path, manifest))) !== sizeBytes) continue', '')],
        caughtBy: [KV],
      },
      {
        what: 'the directory of a key-value checkpoint is not synced',
        edits: [edit(LEVEL, 'await syncDirectory(staging)', '')],
        caughtBy: [KV],
      },
      {
        what: 'writes reach the journal while a key-value checkpoint copies it',
        edits: [edit('src/kv/leveldb/level-files.ts', 'this.#copied = copied\n', '')],
        caughtBy: [KV],
      },
      {
        what: 'a node whose write of the catalog timed out deletes the files that this write may still name',
        edits: [
          edit(
            'src/backup/pitr/catalog.ts',
            'const names = this.#trash.flatMap(objectsOf)',
            'const names = [...this.#trash, ...this.#uncommitted].flatMap(objectsOf)',
          ),
        ],
        caughtBy: [OFF_SITE],
      },
      {
        what: 'a deposed leader that lags makes its older state the newest of the off-site archive',
        edits: [
          edit('src/backup/pitr/off-site-writer.ts', 'await confirmLead(this.#lifetime.signal)', 'Infinity'),
        ],
        caughtBy: [OFF_SITE],
      },
    ],
  },
]
