import { DebrosError } from '../base/index.ts'
import { NAME_LENGTH_MAX } from './limits.ts'

/** Creates a `WIRE_MALFORMED` error for a protocol violation, after which nothing on the same stream can be trusted. */
export function malformed(what: string, cause?: unknown): DebrosError {
  return new DebrosError('WIRE_MALFORMED', `malformed data: ${what}`, { cause })
}

/** Runs a generated decoder. Any error becomes `WIRE_MALFORMED`. */
export function decodeFrame<T>(name: string, decode: () => T): T {
  try {
    return decode()
  } catch (error) {
    throw malformed(`not a ${name}`, error)
  }
}

/** Checks that a decoded number is a non-negative safe integer. */
export function checkInteger(value: number, name: string): number {
  if (!Number.isSafeInteger(value) || value < 0) throw malformed(`${name} is ${value}`)
  return value
}

/** Checks that a decoded id, address or other name is neither empty nor too long. */
export function checkName(value: string, name: string): string {
  if (value.length === 0 || value.length > NAME_LENGTH_MAX) {
    throw malformed(`${name} has ${value.length} characters`)
  }
  return value
}

/** Checks the presence of a field that is optional in protobuf but required here. */
export function checkPresent<T>(value: T | undefined, name: string): T {
  if (value === undefined) throw malformed(`${name} is missing`)
  return value
}
