/** The SQL workers, which crash when they run a statement with a certain text. */
import { parentPort, workerData } from 'node:worker_threads'
import { SqlEngine } from '../../../src/sql/engine/engine.ts'
import { SqlEntryDecoder } from '../../../src/sql/engine/entry-codec.ts'
import { unpackItems } from '../../../src/sql/engine/packed-entries.ts'
import { compileSqlite } from '../../../src/sql/sqlite/sqlite-binary.ts'
import type { ApplyArgs, WorkerData } from '../../../src/sql/threads/protocol.ts'
import { ReadEngine, ReaderHost } from '../../../src/sql/threads/reader-host.ts'
import type { ReadGroup } from '../../../src/sql/threads/reader-protocol.ts'
import { WorkerHost } from '../../../src/sql/threads/worker-host.ts'
import type { SqlStatement } from '../../../src/sql/types.ts'

const init = workerData as WorkerData
const post = (message: unknown, transfer: ArrayBuffer[]) => parentPort?.postMessage(message, transfer)

function obey(statements: readonly SqlStatement[]): void {
  const [statement] = statements
  if (statement?.sql === 'exit') process.exit(3)
  if (statement?.sql === 'throw') throw new Error('the worker threw')
  if (statement?.sql === 'hang') for (;;);
}

if (init.role === 'engine') {
  const engine = new SqlEngine({ binary: compileSqlite(init.sqlite.at(-1)), isShared: true }, init)
  const host = new WorkerHost(engine, post)
  parentPort?.on('message', (calls) => {
    for (const call of calls) {
      if (call.kind !== 'call' || call.method !== 'apply') continue
      for (const items of unpackItems((call.args as ApplyArgs).items, new SqlEntryDecoder())) {
        for (const { command } of items) if (command.mode !== 'load') obey(command.statements)
      }
    }
    host.handle(calls)
  })
} else if (init.role === 'reader') {
  const engine = new ReadEngine(compileSqlite(init.sqlite.at(-1)), init)
  const query = engine.query.bind(engine)
  engine.query = (namespace, statements, options) => {
    obey(statements)
    return query(namespace, statements, options)
  }
  const host = new ReaderHost(engine, post, init)
  parentPort?.on('message', (group: ReadGroup) => host.handle(group))
}
