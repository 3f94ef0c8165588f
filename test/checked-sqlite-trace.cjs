/**
 * Records the calls into an instance of SQLite, for the native driver. sqlite/checked/replay.c describes the format.
 * checked-sqlite.cjs uses this if `CHECKED_SQLITE_TRACE` names a folder.
 */
const { appendFileSync, mkdirSync } = require('node:fs')
const { join } = require('node:path')
const { threadId } = require('node:worker_threads')

/**
 * The calls that change SQLite's state, with a letter for each argument: `n` a number or handle, `s` a string, `b` bytes
 * whose length follows, `w` a seed's words, `c` the three counters, `l` a 64-bit integer in memory, `o` where the call puts
 * a new handle, `f` a callback, `-` ignored.
 */
const CALLS = {
  sqlite3_open: 'so',
  sqlite3_close_v2: 'n',
  sqlite3_limit: 'nnn',
  sqlite3_progress_handler: 'nn-l',
  sqlite3_create_function_v2: 'nsnn-f',
  sqlite3_prepare_v2: 'ns-o',
  sqlite3_step: 'n',
  sqlite3_reset: 'n',
  sqlite3_finalize: 'n',
  sqlite3_clear_bindings: 'n',
  sqlite3_bind_int: 'nnn',
  sqlite3_bind_int64: 'nnn',
  sqlite3_bind_double: 'nnn',
  sqlite3_bind_text: 'nnb',
  sqlite3_bind_blob: 'nnb',
  debros_bind_integer: 'nnn',
  debros_seed: 'w',
  debros_draw_keys: 'w',
  debros_set_counters: 'nc',
  debros_authorize: 'nf',
  debros_watch: 'nffnn',
  debros_expect_schema: 'n',
  debros_foreign_keys: 'nn',
  debros_safe_drops: 'nn',
  debros_keep_children: 'nn',
  debros_keys_if_empty: 'nn',
  debros_list_without_columns: 'nn',
  debros_keeps_changes: 'n',
  debros_changed_at: 'nn',
  debros_bypasses_caches: 'n',
  debros_restrict: 'n',
  debros_add_rule: 'sns',
  debros_trust: 'n',
  debros_verify: '',
  debros_new_statement: '',
  debros_pin_rule: 'nsns',
  debros_device_mode: 'nnf',
  debros_device_clear: '',
  debros_device_add: 'ssn',
  debros_meter_begin: 'nnnnf',
  debros_meter_enter: 'n',
  debros_meter_leave: 'n',
}

/** How a SQL function in JavaScript returns its value. */
const RESULTS = {
  sqlite3_result_null: '-',
  sqlite3_result_int: '-n',
  sqlite3_result_int64: '-n',
  sqlite3_result_double: '-n',
  sqlite3_result_text: '-b',
}

/** Byte offsets of methods in `sqlite3_vfs` and `sqlite3_io_methods`. */
const METHOD = { open: 24, close: 4, read: 8, fileSize: 24 }
const CHUNK_BYTES = 4096
const PENDING_BYTES_MAX = 1024 * 1024

/** Lines that are not yet written, by file. */
const pending = new Map()
let pendingBytes = 0
let instances = 0
process.on('exit', flush)

/** For each callback as WebAssembly sees it, an object whose `onReturn` gets its results. */
const listeners = new WeakMap()

/** Instantiates the module with which src/sql/sqlite/wasm.ts makes `callback` callable. */
exports.instantiateCallback = (instantiate, callback) => {
  const listener = {}
  const instance = instantiate((...values) => {
    const result = callback(...values)
    listener.onReturn?.(result)
    return result
  })
  listeners.set(instance.exports.f, listener)
  return instance
}

/** Returns exports that record their calls to a new file in `folder`. */
exports.traced = (sqlite, folder) => {
  mkdirSync(folder, { recursive: true })
  const file = join(folder, `${process.pid}-${threadId}-${++instances}.trace`)
  const write = (...fields) => append(file, `${fields.join('\t')}\n`)
  const traced = { ...sqlite }
  let image = Buffer.alloc(0)

  for (const [name, letters] of Object.entries(CALLS)) {
    traced[name] = (...values) => {
      if (name === 'sqlite3_open') image = writeImage(write, readFile(sqlite, values[0]), image)
      const fields = fieldsOf(sqlite, letters, values)
      for (let at = letters.indexOf('f'); at >= 0; at = letters.indexOf('f', at + 1)) {
        const listener = values[at] && listeners.get(sqlite.__indirect_function_table.get(values[at]))
        if (listener) listener.onReturn = (result) => result === undefined || write('result', name, result)
      }
      let result = 'trap'
      try {
        result = sqlite[name](...values)
        return result
      } finally {
        const made = letters.includes('o') ? [bytesOf(sqlite).readUInt32LE(values[letters.indexOf('o')])] : []
        write(name, ...fields, ...made, result ?? '')
        if (result === 'trap' || name === 'sqlite3_close_v2') flush()
      }
    }
  }
  for (const [name, letters] of Object.entries(RESULTS)) {
    traced[name] = (...values) => {
      const type = name.slice('sqlite3_result_'.length)[0]
      write('result', 'sqlite3_create_function_v2', type + fieldsOf(sqlite, letters, values))
      sqlite[name](...values)
    }
  }
  return traced
}

function bytesOf(sqlite) {
  return Buffer.from(sqlite.memory.buffer)
}

function fieldsOf(sqlite, letters, values) {
  const memory = bytesOf(sqlite)
  return [...letters].flatMap((letter, i) => {
    const value = values[i]
    const upTo = (end) => escaped(memory.subarray(value, end))
    if (letter === 's') return upTo(memory.indexOf(0, value))
    if (letter === 'b') return upTo(value + values[i + 1])
    if (letter === 'w') return upTo(value + 12 * 4)
    if (letter === 'c') return upTo(value + 3 * 8)
    if (letter === 'l') return value && memory.readBigInt64LE(value)
    return letter === 'n' || letter === 'f' ? (typeof value === 'boolean' ? Number(value) : value) : []
  })
}

function escaped(bytes) {
  return bytes
    .toString('latin1')
    .replace(/[^ -$&-~]/g, (c) => `%${c.charCodeAt(0).toString(16).padStart(2, '0')}`)
}

/** Reads a file through the instance's VFS, without SQLite noticing. */
function readFile(sqlite, name) {
  const word = (at) => bytesOf(sqlite).readUInt32LE(at)
  const call = (methods, offset, ...values) =>
    sqlite.__indirect_function_table.get(word(methods + offset))(...values)
  const vfs = sqlite.sqlite3_vfs_find(0)
  const file = sqlite.malloc(16 + CHUNK_BYTES)
  const [size, chunk] = [file + 8, file + 16]
  const chunks = []
  if (call(vfs, METHOD.open, vfs, name, file, 0, 0) === 0) {
    call(word(file), METHOD.fileSize, file, size)
    for (let at = 0; at < word(size); at += CHUNK_BYTES) {
      const count = Math.min(CHUNK_BYTES, word(size) - at)
      call(word(file), METHOD.read, file, chunk, count, BigInt(at))
      chunks.push(Buffer.from(bytesOf(sqlite).subarray(chunk, chunk + count)))
    }
    call(word(file), METHOD.close, file)
  }
  sqlite.free(file)
  return Buffer.concat(chunks)
}

/** Records how the database differs from the one that was opened before. Returns it. */
function writeImage(write, image, before) {
  for (let at = 0; at < image.length; at += CHUNK_BYTES) {
    const chunk = image.subarray(at, at + CHUNK_BYTES)
    if (!chunk.equals(before.subarray(at, at + CHUNK_BYTES))) write('image', at, chunk.toString('hex'))
  }
  write('image_size', image.length)
  return image
}

function append(file, line) {
  // A thread that is terminated has no `exit` event.
  if (pending.size === 0) setImmediate(flush).unref()
  pending.set(file, (pending.get(file) ?? '') + line)
  pendingBytes += line.length
  if (pendingBytes > PENDING_BYTES_MAX) flush()
}

function flush() {
  for (const [file, lines] of pending) appendFileSync(file, lines)
  pending.clear()
  pendingBytes = 0
}
