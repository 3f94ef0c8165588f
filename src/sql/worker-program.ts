/**
 * Finds the program of the SQL threads: its TypeScript module when running from source, and otherwise its single-file
 * bundle (scripts/bundle.ts). This file must stay directly in src/sql, so that the bundle has the same relative path for
 * the executables and for the library.
 */
import { readFileSync } from 'node:fs'
import { Worker, type WorkerOptions } from 'node:worker_threads'
import { embeddedFile } from '../base/index.ts'

let program: string | undefined

export function startWorkerProgram(options: WorkerOptions): Worker {
  if (import.meta.url.endsWith('.ts'))
    return new Worker(new URL('./threads/worker.ts', import.meta.url), options)
  program ??= (
    embeddedFile('worker.cjs') ?? readFileSync(new URL('../sql/worker.cjs', import.meta.url))
  ).toString('latin1') // the bundle is pure ASCII
  return new Worker(program, { ...options, eval: true, execArgv: ['--input-type=commonjs'] })
}
