/**
 * Preloaded into a process, makes SQLite trap at every write whose text contains `TRAP`: in a node, while its data directory
 * has a file named `trap`, and in any process with `TRAP_ALWAYS`. If the text has `TRAP AND DIE`, the process is killed instead,
 * as by the kernel when memory runs out.
 */
const { existsSync } = require('node:fs')
const { dirname, join } = require('node:path')
const { workerData } = require('node:worker_threads')

const OUT_OF_BOUNDS = 0x7fff_fff0

if (workerData?.role === 'engine') {
  const isArmed = () => process.env.TRAP_ALWAYS || existsSync(join(dirname(workerData.pageFile.path), 'trap'))
  const { Instance } = WebAssembly
  WebAssembly.Instance = function Trapping(module, imports) {
    const { exports } = new Instance(module, imports)
    if (exports.sqlite3_prepare_v2 === undefined) return { exports }
    const prepare = (db, sql, bytes, ...rest) => {
      const traps = Buffer.from(exports.memory.buffer, sql, bytes).includes('TRAP') && isArmed()
      if (traps && Buffer.from(exports.memory.buffer, sql, bytes).includes('TRAP AND DIE'))
        process.kill(process.pid, 'SIGKILL')
      return exports.sqlite3_prepare_v2(traps ? OUT_OF_BOUNDS : db, sql, bytes, ...rest)
    }
    return { exports: { ...exports, sqlite3_prepare_v2: prepare } }
  }
}
