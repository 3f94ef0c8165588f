/** Parsers for option values, shared by several commands. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { InvalidArgumentError, Option } from 'commander'
import {
  DebrosError,
  decodeKeyFile,
  errorMessage,
  formatDuration,
  isNamespace,
  parseDuration,
  parseWrittenJson,
} from '../base/index.ts'
import type { ClientCredentials } from '../client/index.ts'
import { projectFolder } from './project-folder.ts'

export function timeoutMs(value: string): number {
  const ms = parseDuration(value)
  if (ms === undefined || ms < 1) throw new InvalidArgumentError('Use a duration such as 500ms or 10s.')
  return ms
}

/** An option for a duration, with its default in readable form. */
export function durationOption(flags: string, description: string, defaultMs: number): Option {
  return new Option(flags, description).argParser(timeoutMs).default(defaultMs, formatDuration(defaultMs))
}

export function wholeNumber(from: number, to: number): (value: string) => number {
  return (value) => {
    const number = Number(value)
    if (/^\d+$/.test(value) && number >= from && number <= to) return number
    throw new InvalidArgumentError(`Use a whole number from ${from} to ${to}.`)
  }
}

export const positiveNumber = wholeNumber(1, Number.MAX_SAFE_INTEGER)

/** Parses `name:password`. Throws `CONFIG_INVALID` for any other format. */
export function toCredentials(text: string): ClientCredentials {
  const colon = text.indexOf(':')
  if (colon < 1) throw new DebrosError('CONFIG_INVALID', 'a user is given as name:password')
  return { username: text.slice(0, colon), password: text.slice(colon + 1) }
}

/** Reads a file that the user named. Throws `CONFIG_INVALID` if it cannot be read. */
export function readGivenFile(file: string): Buffer {
  try {
    return readFileSync(file)
  } catch (cause) {
    throw new DebrosError('CONFIG_INVALID', `cannot read ${file}: ${errorMessage(cause)}`, { cause })
  }
}

/** Reads a key, password or certificate file. Throws `CONFIG_INVALID` if it cannot be read. */
export function readGivenText(file: string): string {
  return decodeGivenFile(file, readGivenFile(file))
}

/** Throws `CONFIG_INVALID` if the file's bytes are not text. */
export function decodeGivenFile(file: string, bytes: Uint8Array): string {
  try {
    return decodeKeyFile(bytes)
  } catch (cause) {
    throw new DebrosError('CONFIG_INVALID', `cannot read ${file}: ${errorMessage(cause)}`, { cause })
  }
}

/** The maximum input size, so that an endless stream cannot exhaust memory. The nodes' own size limits are far lower. */
const READ_MIB_MAX = 16

/**
 * Reads a value from a file or an argument. Standard input is read only for an explicit `-`, so that the command does
 * not consume the input of an enclosing shell loop. Throws `CONFIG_INVALID` if the file cannot be read.
 */
export async function readValue(
  value: string | undefined,
  file: string | undefined,
  input: Readable,
): Promise<Uint8Array> {
  if (file !== undefined) return readGivenFile(file)
  if (value !== '-') return Buffer.from(value ?? '')
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of input as AsyncIterable<Buffer>) {
    chunks.push(chunk)
    bytes += chunk.length
    if (bytes > READ_MIB_MAX * 1024 * 1024)
      throw new DebrosError('CONFIG_INVALID', `standard input has more than ${READ_MIB_MAX} MiB`)
  }
  return Buffer.concat(chunks)
}

/** What `cluster exec` passes on for a `debros.json` that names no namespace. */
export const BROKEN_PROJECT = '?'

/** The namespace of the project that this folder is in, if any. Throws `CONFIG_INVALID` if its file does not tell. */
export function projectNamespace(): string | undefined {
  // `cluster exec` runs a command in a shared folder of a member, on behalf of the user's own.
  const { DEBROS_EXEC_PREFIX, DEBROS_EXEC_NAMESPACE } = process.env
  if (DEBROS_EXEC_PREFIX && DEBROS_EXEC_NAMESPACE === BROKEN_PROJECT)
    throw new DebrosError(
      'CONFIG_INVALID',
      'debros.json names no namespace. Correct it, or use --namespace NAME',
    )
  if (DEBROS_EXEC_PREFIX) return DEBROS_EXEC_NAMESPACE || undefined
  const folder = projectFolder()
  if (folder === undefined) return undefined
  const file = join(folder, 'debros.json')
  try {
    const { namespace } = Object(parseWrittenJson(readGivenText(file)))
    if (typeof namespace === 'string' && isNamespace(namespace)) return namespace
    throw new Error('"namespace" is missing or invalid')
  } catch (cause) {
    const message = `${file} names no namespace (${errorMessage(cause)}). Correct it, or use --namespace NAME`
    throw new DebrosError('CONFIG_INVALID', message, { cause })
  }
}

/** Parses `--namespace`, for which `.` means the project's. */
export function namespaceNamed(name: string): string {
  const namespace = name === '.' ? projectNamespace() : name
  if (namespace !== undefined) return namespace
  throw new InvalidArgumentError('That needs a debros.json with a "namespace" in this folder or above it.')
}

/** The text of all files in `dir` that match, without lines that are commented out. */
export function textOf(dir: string, glob: string): string {
  const texts = globSync(glob, { cwd: dir }).map((path) => readGivenText(join(dir, path)))
  return texts.join('\n').replaceAll(/^\s*\/\/.*/gm, '')
}
