/** Common parts of the JSON files for automatic backup, automatic restore and change capture. */
import { readFile } from 'node:fs/promises'
import { z } from 'zod'
import { decodeText } from '../decode-text.ts'
import { parseDuration, timerMs } from '../duration.ts'
import { DebrosError, errorMessage } from '../errors.ts'
import { parseWrittenJson } from '../json-reader.ts'
import { suggest } from '../suggest.ts'

export type Environment = Readonly<Record<string, string | undefined>>

const DURATION_WANTED = 'must be a duration such as "300ms", "15s" or "1h30m", or a number of nanoseconds'
const NANOSECONDS_PER_MS = 1e6

/**
 * The schema of a Go duration, given as a string or as a number of nanoseconds. It yields whole milliseconds, within
 * the range of a timer.
 */
export const duration = () =>
  z.union([z.string(), z.number()], { error: DURATION_WANTED }).transform((value, context) => {
    const ms = typeof value === 'number' ? value / NANOSECONDS_PER_MS : parseDuration(value)
    if (ms !== undefined && ms >= 0) return timerMs(ms)
    context.addIssue({ code: 'custom', message: DURATION_WANTED })
    return z.NEVER
  })

/** The schema of the optional `version` field. Version 1 is the only format, but 0 is accepted too. */
export const version = () => z.literal([0, 1], { error: 'must be 1' }).optional()

/** The schema of an object that rejects unknown fields: a misspelt one might have asked for encryption. */
export function fields<Shape extends z.ZodRawShape>(shape: Shape, wanted = 'it must be an object') {
  const describe = (name: string): string => {
    const meant = suggest(name, Object.keys(shape))
    return `has the unknown field ${JSON.stringify(name)}${meant ? `: did you mean "${meant}"?` : ''}`
  }
  return z.strictObject(shape, {
    error: (issue) => (issue.code === 'unrecognized_keys' ? issue.keys.map(describe).join('; ') : wanted),
  })
}

/** Reads a configuration file as text. Throws `SERVICE_CONFIG_INVALID`, naming the file as `what`. */
export async function readServiceFile(what: string, path: string): Promise<string> {
  try {
    return decodeText(await readFile(path))
  } catch (error) {
    throw invalid(what, errorMessage(error))
  }
}

/** Reads a JSON document. `what` names it in messages. Throws `SERVICE_CONFIG_INVALID` with a list of all problems. */
export function parseServiceConfig<T extends z.ZodType>(what: string, text: string, schema: T): z.output<T> {
  let document: unknown
  try {
    document = parseWrittenJson(text)
  } catch (error) {
    throw invalid(what, `it is not JSON: ${errorMessage(error)}`)
  }
  const parsed = schema.safeParse(document)
  if (parsed.success) return parsed.data
  const problems = parsed.error.issues.map(({ path, message, code }) =>
    path.length === 0 && code !== 'unrecognized_keys' ? message : `${path.join('.') || 'it'} ${message}`,
  )
  throw invalid(what, problems.join('; '))
}

export function invalid(what: string, why: string): DebrosError {
  return new DebrosError('SERVICE_CONFIG_INVALID', `the ${what} configuration cannot be used: ${why}`)
}
