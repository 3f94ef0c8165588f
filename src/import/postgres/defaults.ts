/** Translates a column's default for a plain copy. */
import { quoteString } from '../../sql/portable/index.ts'
import type { PlannedColumn } from './columns.ts'
import type { PostgresSource } from './source.ts'

const NOW = String.raw`(?:now|(?:transaction|statement|clock)_timestamp)\(\)|(?:CURRENT_(?:TIMESTAMP|TIME|DATE)|LOCALTIME(?:STAMP)?)(?:\(\d\))?|\('now'::text\)::date`
/** PostgreSQL prints expressions in a normal form. */
const CURRENT_TIME = new RegExp(
  String.raw`^\(?(?:${NOW}|timezone\('utc'::text, (?:${NOW})\)|(?:${NOW}) AT TIME ZONE 'utc'::text)\)?(?:::date)?$`,
  'i',
)
const RANDOM_UUID = /^\(?(?:\w+\.)?(?:gen_random_uuid|uuid_generate_v4|uuidv4)\(\)(?:\)::text)?$/
const UUID_V4 = `(lower(printf('%s-%s-4%.3s-%.1s%.3s-%s', hex(randomblob(4)), hex(randomblob(2)), hex(randomblob(2)), substr('89ab', 1 + (random() & 3)), hex(randomblob(2)), hex(randomblob(6)))))`

/** SQLite's expression. Undefined if there is none, or it cannot be carried over. */
export async function defaultOf(source: PostgresSource, column: PlannedColumn): Promise<string | undefined> {
  const { expression, isGenerated, isConstant, declared, mapping } = column
  if (expression === null || isGenerated) return undefined
  if (RANDOM_UUID.test(expression)) return mapping.type === 'TEXT' ? UUID_V4 : undefined
  if (mapping.now !== undefined && CURRENT_TIME.test(expression))
    return `(${mapping.now(/date$/i.test(expression) ? ", 'start of day'" : '')})`
  if (!isConstant) return undefined
  const value = `((${expression})::${declared})`
  const changes = (mapping.exceptions ?? []).filter(({ check }) => check !== 'changed-values')
  const isChanged = ['false', ...changes.map(({ when }) => `(${when(value)})`)].join(' OR ')
  if ((await source.tryValue(`SELECT (${isChanged}) IS TRUE`)) !== 'f') return undefined
  const text = await source.tryValue(`SELECT ${mapping.text(value)}`)
  if (text === undefined || text === null) return text === null ? 'NULL' : undefined
  const decoded = mapping.codec.decode(text)
  if (typeof decoded === 'string') return quoteString(decoded)
  if (decoded instanceof Uint8Array) return `x'${Buffer.from(decoded).toString('hex')}'`
  return String(typeof decoded === 'object' ? decoded?.real : decoded).replace('Infinity', '9e999')
}
