/** Reads a configuration file, and maps its keys to settings. */
import { isDeepStrictEqual } from 'node:util'
import { parseDocument, visit } from 'yaml'
import { errorMessage, suggest } from '../../base/index.ts'
import type { Problem } from './problems.ts'
import { SETTING_PATHS, type SettingPath, settingAt } from './settings.ts'

export interface FileValue {
  /** The value as YAML reads it. */
  readonly value: unknown
  /**
   * The scalar's original text, for when YAML infers the wrong type for the setting. For example, it reads the name
   * `007` as a number, and a quoted number as a string.
   */
  readonly text: string | undefined
}

export interface ConfigDocument {
  /** Values by setting. Keys without a value are omitted. */
  readonly values: ReadonlyMap<SettingPath, FileValue>
  readonly problems: readonly Problem[]
  /** Keys that repeat the value of another spelling of the same setting. */
  readonly overruled: readonly { readonly key: string; readonly by: string }[]
}

export const NO_DOCUMENT: ConfigDocument = { values: new Map(), problems: [], overruled: [] }

/** Maps every name and alias to its setting. */
const SETTING_BY_KEY: ReadonlyMap<string, SettingPath> = new Map(
  SETTING_PATHS.flatMap((path) =>
    [path, ...(settingAt(path).aliases ?? [])].map((key) => [key, path] as const),
  ),
)

const SECTIONS: ReadonlySet<string> = new Set(SETTING_PATHS.map((path) => path.slice(0, path.indexOf('.'))))

/** Text that YAML reads as a number or a boolean. */
class Literal implements FileValue {
  readonly value: unknown
  readonly text: string

  constructor(value: unknown, text: string) {
    this.value = value
    this.text = text
  }
}

/**
 * Parses a config file. `name` is used in messages. If `section` is given, the whole file is read as that section. Never
 * throws: all errors are in `problems`.
 */
export function readDocument(text: string, name: string, section?: string): ConfigDocument {
  const failed = (...messages: string[]): ConfigDocument => ({
    values: new Map(),
    problems: messages.map((message) => ({ path: name, message })),
    overruled: [],
  })
  // Normalize line endings. A lone carriage return ends a line (YAML 1.2, 5.4), but the parser would not end a comment
  // there, and would swallow what follows.
  const lines = text.replaceAll(/\r\n?/g, '\n')
  const yaml = parseDocument(lines)
  if (yaml.errors.length > 0) {
    return failed(...yaml.errors.map((error) => firstLine(error.message)), ...invisibleFaults(lines))
  }
  visit(yaml, {
    Scalar: (key, node) => {
      const { value, source } = node
      if (key === 'key' || typeof value === 'string' || value === null) return
      node.value = new Literal(value, source ?? String(value))
    },
  })
  try {
    const root: unknown = yaml.toJS()
    if (root === null || root === undefined) return failed()
    if (!isMapping(root)) return failed('must be a mapping of settings')
    return readMapping(section === undefined ? root : { [section]: root })
  } catch (error) {
    return failed(errorMessage(error)) // YAML aliases that would expand to something huge
  }
}

function readMapping(root: Record<string, unknown>): ConfigDocument {
  const problems: Problem[] = []
  const found: { key: string; path: SettingPath; value: unknown }[] = []

  const readKey = (key: string, value: unknown) => {
    const path = SETTING_BY_KEY.get(key)
    if (path === undefined) problems.push(unknownKey(key))
    else if (value !== null) found.push({ key, path, value })
  }
  for (const [key, value] of Object.entries(root)) {
    if (!SECTIONS.has(key)) readKey(key, value)
    else if (isMapping(value)) for (const [inner, v] of Object.entries(value)) readKey(`${key}.${inner}`, v)
    else if (value !== null) problems.push({ path: key, message: 'must be a mapping of settings' })
  }

  const values = new Map<SettingPath, FileValue>()
  const overruled: { key: string; by: string }[] = []
  const canonicalFirst = found.sort((a, b) => Number(b.key === b.path) - Number(a.key === a.path))
  const keyOf = new Map<SettingPath, string>()
  for (const { key, path, value } of canonicalFirst) {
    const by = keyOf.get(path)
    if (by === undefined) {
      keyOf.set(path, key)
      values.set(path, fileValue(value))
    } else if (isDeepStrictEqual(fileValue(value), values.get(path))) overruled.push({ key, by })
    else
      problems.push({
        path: key,
        message: `means the same as ${by}, but has another value`,
        hint: 'keep one of them',
      })
  }
  return { values, problems, overruled }
}

function unknownKey(key: string): Problem {
  const name = key.slice(key.indexOf('.') + 1)
  // Prefer suggesting a setting with exactly this name in another section over one with a similar spelling.
  const moved = SETTING_PATHS.find((path) => path.endsWith(`.${name}`))
  const meant = moved ?? suggest(key, [...SETTING_BY_KEY.keys(), ...SECTIONS])
  return { path: key, message: 'unknown key', hint: meant && `did you mean "${meant}"?` }
}

function fileValue(value: unknown): FileValue {
  if (value instanceof Literal) return value
  const items = (list: readonly unknown[]) => list.map((item) => (item instanceof Literal ? item.text : item))
  return {
    value: Array.isArray(value) ? items(value) : value,
    text: typeof value === 'string' ? value : undefined,
  }
}

function isMapping(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Literal)
}

/** Reports problems caused by invisible characters such as tabs, which the YAML parser's own errors do not mention. */
function invisibleFaults(text: string): string[] {
  return text.split('\n').flatMap((line, i) => {
    if (/^ *\t/.test(line)) return [`line ${i + 1} is indented with a tab; YAML only allows spaces`]
    return /^[^'"#]*\u00a0/.test(line) ? [`line ${i + 1} has a no-break space; use a plain one`] : []
  })
}

function firstLine(text: string): string {
  return text.split('\n', 1)[0]?.replace(/:$/, '') ?? ''
}
