/**
 * Preloaded into a process, replaces the newest build of SQLite by the checked one (sqlite/README.md), also in its threads:
 *
 *   node --require ./test/checked-sqlite.cjs …
 *   CHECKED_SQLITE=1 npx vitest run FILE
 *
 * A failed assertion or undefined behaviour throws a `WebAssembly.RuntimeError`, as a trap does, with its file, line and
 * text. With `CHECKED_SQLITE_LOG=FILE`, each place is appended to that file instead, and SQLite continues.
 * With `CHECKED_SQLITE_TRACE=FOLDER`, the calls into each instance are recorded for `npm run sqlite -- --replay FOLDER`.
 */
const { createHash } = require('node:crypto')
const { appendFileSync, existsSync, readdirSync, readFileSync, writeSync } = require('node:fs')
const { syncBuiltinESMExports } = require('node:module')
const { join, resolve } = require('node:path')
const threads = require('node:worker_threads')
const { instantiateCallback, traced } = require('./checked-sqlite-trace.cjs')

const ROOT = join(__dirname, '..')
const BUILDS = join(ROOT, 'src/sql/builds')
const FOLDER = join(ROOT, 'node_modules/.cache/sqlite/checked')
const CHECKED = join(FOLDER, 'checked.wasm')
const { CHECKED_SQLITE_LOG: LOG, CHECKED_SQLITE_TRACE: TRACE } = process.env

if (!existsSync(CHECKED)) throw new Error('there is no checked build: run `npm run sqlite -- --checked`')
if (threads.isMainThread && !isCurrent())
  throw new Error('the checked build is of other sources: run `npm run sqlite -- --checked`')

const names = readdirSync(BUILDS).sort(new Intl.Collator('en', { numeric: true }).compare)
const newest = readFileSync(join(BUILDS, names.at(-1)))
const logged = new Set()
let checked

WebAssembly.Module = new Proxy(WebAssembly.Module, {
  construct(Module, [bytes]) {
    if (!(bytes instanceof Uint8Array && newest.equals(bytes))) return new Module(bytes)
    checked ??= new Module(readFileSync(CHECKED))
    return checked
  },
})

WebAssembly.Instance = new Proxy(WebAssembly.Instance, {
  construct(Instance, [module, imports]) {
    if (TRACE && imports?.e?.f)
      return instantiateCallback((f) => new Instance(module, { e: { f } }), imports.e.f)
    if (module !== checked) return new Instance(module, imports)
    const instance = new Instance(
      module,
      importsFor(() => Buffer.from(instance.exports.memory.buffer)),
    )
    return TRACE ? { exports: traced(instance.exports, TRACE) } : instance
  },
})

// SQL threads do not inherit the options of the process.
threads.Worker = class extends threads.Worker {
  constructor(program, options) {
    const execArgv = options?.execArgv && [...options.execArgv, '--require', __filename]
    super(program, { ...options, execArgv })
  }
}
syncBuiltinESMExports()

function isCurrent() {
  return JSON.parse(readFileSync(`${CHECKED}.json`, 'utf8')).every(([path, sum]) => {
    const file = join(ROOT, 'sqlite', path)
    return existsSync(file) && createHash('sha256').update(readFileSync(file)).digest('hex') === sum
  })
}

/** `memory` returns the instance's current bytes. */
function importsFor(memory) {
  const string = (at) => memory().toString('utf8', at, memory().indexOf(0, at))
  const word = (at) => memory().readUInt32LE(at)
  const known = {
    assertion_failed: (text, file, line) => fail('assertion failed', string(file), line, string(text)),
    // For SQLite's own tracing, such as PRAGMA vdbe_trace, and for printf() while debugging.
    fd_write: (_fd, parts, count, written) => {
      let total = 0
      for (let at = parts; at < parts + 8 * count; at += 8)
        total += writeSync(2, memory(), word(at), word(at + 4))
      memory().writeUInt32LE(total, written)
      return 0
    },
  }
  const imports = {}
  for (const { module, name } of WebAssembly.Module.imports(checked)) {
    const check = /^__ubsan_handle_(\w+)/.exec(name)?.[1]
    // The data of each of UBSan's handlers begins with a file and a line.
    const report = (data) => fail(`undefined behaviour (${check})`, string(word(data)), word(data + 4))
    const missing = () => {
      throw new WebAssembly.RuntimeError(`the checked build has called ${name}, which it does not have`)
    }
    imports[module] ??= {}
    imports[module][name] = known[name] ?? (check ? report : missing)
  }
  return imports
}

/** `text` is "0" for ALWAYS() and NEVER(). */
function fail(what, file, line, text = '0') {
  const path = resolve(FOLDER, file)
  const place = `${path}:${line}`
  if (logged.has(place)) return
  const shown = text === '0' && existsSync(path) ? readFileSync(path, 'utf8').split('\n')[line - 1] : text
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 40
  const error = new WebAssembly.RuntimeError(`${what} at ${place}: ${shown?.trim()}`)
  Error.stackTraceLimit = stackTraceLimit
  if (!LOG) throw error
  logged.add(place)
  appendFileSync(LOG, `${error.stack}\n`)
}
