/** Turns `-query-log` into the threshold of the log of slow statements. */
import { z } from 'zod'
import { duration, fields, parseServiceConfig, readServiceFile } from '../../base/system/index.ts'

const WHAT = 'query log'
const SCHEMA = fields({ min_duration: duration().nullish(), no_expanded_sql: z.boolean().nullish() })

/** In milliseconds. 0 turns the log off, so the least positive number stands for every statement. */
export async function readQueryLog(value: string): Promise<number> {
  if (value === '') return 0
  if (value === 'stderr') return Number.MIN_VALUE
  const file = parseServiceConfig(WHAT, await readServiceFile(WHAT, value), SCHEMA)
  return Math.max(file.min_duration ?? 1_000, Number.MIN_VALUE)
}
