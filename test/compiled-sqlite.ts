/**
 * V8 shares the machine code of equal WebAssembly modules between threads, while any thread has one. Without these,
 * SQLite would be compiled and optimized again for each node that a test starts.
 */
import { readdirSync, readFileSync } from 'node:fs'

const BUILDS = new URL('../src/sql/builds/', import.meta.url)

globalThis[Symbol.for('compiled SQLite')] ??= readdirSync(BUILDS).map(
  (name) => new WebAssembly.Module(readFileSync(new URL(name, BUILDS))),
)
