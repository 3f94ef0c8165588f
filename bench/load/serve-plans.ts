/** The main loop of a load process: a plan per line of standard input, and a result per line of standard output. */
import { createInterface } from 'node:readline'
import type { LoadResult } from './types.ts'

export async function servePlans<Plan>(run: (plan: Plan) => Promise<LoadResult>): Promise<void> {
  for await (const line of createInterface({ input: process.stdin })) {
    process.stdout.write(`${JSON.stringify(await run(JSON.parse(line) as Plan))}\n`)
  }
}
