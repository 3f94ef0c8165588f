import { type Bug, edit, unit } from './mutant.ts'

const HOST = 'src/client/replica/host'
const TESTS = 'unit/client/replica/copy'

/** Quiet ways to break what docs/offline-sync.md promises. */
export const COPIES: readonly Bug[] = [
  {
    id: 'R32',
    title: 'a write on a device is lost or seen twice, or somebody else sees it',
    mutants: [
      {
        what: 'a write is acknowledged before it is on the disk',
        edits: [edit(`${HOST}/write-queue.ts`, 'await this.#file.flush()', '')],
        caughtBy: [
          unit(
            TESTS,
            'are seen at once, survive a crash without a connection, and are sent when there is one',
          ),
        ],
      },
      {
        what: 'a page that repeats a call writes twice',
        edits: [
          edit(
            `${HOST}/replica-state.ts`,
            'const known = this.queue.find(id)',
            'const known = undefined as never',
          ),
        ],
        caughtBy: [unit(TESTS, 'are not applied again when a page repeats a call to another thread')],
      },
      {
        what: 'a device that the cluster has forgotten sends everything again',
        edits: [
          edit(
            `${HOST}/write-queue.ts`,
            'this.#take(Math.max(through, this.#sentThrough))',
            'this.#take(through)',
          ),
        ],
        caughtBy: [
          unit(
            TESTS,
            'has forgotten the device: what was never sent is sent, and the outcome of the rest is unknown',
          ),
        ],
      },
      {
        what: 'a second open through a symbolic link releases the lock',
        edits: [edit(`${HOST}/node-thread.ts`, 'realpathSync.native(directory)', 'directory')],
        caughtBy: [
          unit(
            'unit/client/replica/directory-lock',
            'a runtime without SQLite - also rejects a second attempt, and leaves the directory locked',
          ),
        ],
      },
      {
        what: 'a write to a local-only table during a download is lost when the download ends',
        edits: [
          edit(
            `${HOST}/replica-state.ts`,
            '[this.#view.current, this.#staged?.database]',
            '[this.#view.current]',
          ),
        ],
        caughtBy: [
          unit(
            'unit/client/replica/tables',
            'local-only rows survive a crash, a catch-up, a refetch and app updates, and are never queued',
          ),
        ],
      },
      {
        what: 'a device that was restored from a backup resends writes that it had sent before',
        edits: [edit(`${HOST}/replica-state.ts`, 'if (this.#isBehind) return touched', '')],
        caughtBy: [
          unit(
            'unit/client/replica/control',
            'that is restored from its backup sends its new writes, and lists those that it cannot tell',
          ),
        ],
      },
      {
        what: 'whoever logs in next gets the copy of the first',
        edits: [edit(`${HOST}/replica-store.ts`, 'state.owner !== this.#init.owner', 'false')],
        caughtBy: [unit(TESTS, 'is not opened for somebody else, and stays for its owner')],
      },
    ],
  },
]
