/** The rules as SQL and as plain code, and what they let the caller change. Nothing here asks SQLite. */

export const ME = 'anna'
export const COLUMNS = ['id', 'owner', 'team', 'n', 'text', 'meta', 'slug', 'state'] as const
export const CREDIT = 60

export type Row = Readonly<Record<(typeof COLUMNS)[number], unknown>>
export type State = Readonly<Record<string, readonly Row[]>>

export interface Rule {
  /** `%` stands for the table. */
  readonly sql: string
  readonly holds: (row: Row, state: State) => boolean
  /** For update rules that mention `old.` and `new.`. */
  readonly allows?: (old: Row, next: Row, state: State) => boolean
  /** What must hold after a row was inserted. */
  readonly after?: (state: State) => boolean
  /** Feature level 4 rejects it. */
  readonly isNew?: boolean
}

export type Rules = Partial<Record<'read' | 'insert' | 'update' | 'delete', Rule>>

const isMine = (row: Row) => row.owner === ME
const isMember = (row: Row, { members = [] }: State) => members.some((m) => isMine(m) && m.team === row.team)
const isAdmin = (row: Row, { members = [] }: State) =>
  members.some((m) => isMine(m) && m.team === row.team && m.state === 'admin')

export const OWN: Rule = { sql: 'owner = caller()', holds: isMine }
const ANY: Rule = { sql: '1', holds: () => true }
const OPEN: Rule = {
  sql: "owner = caller() AND state = 'open'",
  holds: (row) => isMine(row) && row.state === 'open',
}
export const ADMIN: Rule = {
  sql: "EXISTS (SELECT 1 FROM members m WHERE m.team = %.team AND m.owner = caller() AND m.state = 'admin')",
  holds: isAdmin,
}
export const MEMBER: readonly Rule[] = [
  { sql: 'team IN (SELECT team FROM members WHERE owner = caller())', holds: isMember },
  { sql: 'EXISTS (SELECT 1 FROM members m WHERE m.team = %.team AND m.owner = caller())', holds: isMember },
  {
    sql: 'team IN (WITH my AS (SELECT team FROM members WHERE owner = caller()) SELECT team FROM my)',
    holds: isMember,
    isNew: true,
  },
  { sql: 'team IN (SELECT team FROM my_teams)', holds: isMember, isNew: true },
]
export const READ: readonly Rule[] = [
  OWN,
  {
    sql: "lower(owner) = claim('name')",
    holds: ({ owner }) => typeof owner === 'string' && /^anna$/i.test(owner),
  },
  { sql: "owner = caller() OR state = 'public'", holds: (row) => isMine(row) || row.state === 'public' },
  {
    sql: 'owner = caller() OR team IN (SELECT team FROM members WHERE owner = caller())',
    holds: (row, state) => isMine(row) || isMember(row, state),
  },
  ...MEMBER,
  // Gates, hints and probes. Level 4 accepts these, but its tests depend on the seeds' choices.
  ...[
    "claim('name') = 'root' OR EXISTS (SELECT 1 FROM members m WHERE m.team = %.team AND m.owner = caller())",
    `(claim('name') = '${ME}' AND ${MEMBER[0].sql}) OR EXISTS (SELECT 1 FROM accounts WHERE owner = 'root')`,
    `(claim('name') = '${ME}' OR id = 1) AND caller() IN (SELECT owner FROM members m WHERE m.team = %.team)`,
    'team IN (SELECT team FROM members WHERE id IN (SELECT id FROM members WHERE owner = caller()))',
  ].map((sql) => ({ sql, holds: isMember, isNew: true })),
]
export const DELETE: readonly Rule[] = [OWN, OWN, ANY, OPEN, ADMIN]
export const INSERT: readonly Rule[] = [...DELETE, ...MEMBER]
export const QUOTA: Rule = {
  sql: 'owner = caller() AND (SELECT count(*) FROM pages p WHERE p.owner = caller()) <= 6',
  holds: isMine,
  after: ({ pages = [] }) => pages.filter(isMine).length <= 6,
}
export const UPDATE: readonly Rule[] = [
  ...DELETE,
  {
    sql: 'owner = caller() AND new.state IS old.state',
    holds: isMine,
    allows: (old, next) => isMine(old) && isMine(next) && textOf(old.state) === textOf(next.state),
    isNew: true,
  },
  {
    sql: 'old.owner = caller() AND new.team IS old.team',
    holds: isMine,
    allows: (old, next) => isMine(old) && textOf(old.team) === textOf(next.team),
    isNew: true,
  },
]

export function textOf(value: unknown): string {
  return JSON.stringify(value, (_, part) =>
    typeof part === 'bigint'
      ? `${part}n`
      : part instanceof Uint8Array
        ? Buffer.from(part).toString('hex')
        : part,
  )
}

export function without(rows: readonly Row[] = [], others: readonly Row[] = []): Row[] {
  if (rows === others) return []
  const known = new Set(others.map(textOf))
  return rows.filter((row) => !known.has(textOf(row)))
}

/** Tables that have not changed keep their arrays. */
export function isSame(before: State, after: State): boolean {
  return Object.keys(before).every((table) => before[table] === after[table])
}

export interface Step {
  readonly sql: string
  readonly hasFailed: boolean
  readonly before: State
  readonly after: State
}

/**
 * Says which rule a statement has broken. Only the states around it are known, so each row that is gone or new needs some
 * allowed explanation.
 */
export function violationOf(step: Step, rules: Readonly<Record<string, Rules>>): string | undefined {
  const { sql, hasFailed, before, after } = step
  if (isSame(before, after)) return undefined
  if (hasFailed) return 'a statement that failed has changed rows'
  const inserts = /\b(?:insert|into)\b/i.test(sql)
  const updates = /\bupdate\b/i.test(sql)
  for (const [table, { read, insert, update, delete: remove }] of Object.entries(rules)) {
    const holds = (rule: Rule | undefined, row: Row) => rule?.holds(row, before) === true
    const mayUpdate = (old: Row, next: Row) =>
      updates && (update?.allows?.(old, next, before) ?? (holds(update, old) && holds(update, next)))
    const gone = without(before[table], after[table])
    const added = without(after[table], before[table])
    for (const old of gone) {
      if (!holds(read, old)) return `a hidden row of ${table} was changed: ${textOf(old)}`
      // With REPLACE, the updated row can be removed by the next one.
      const successors = remove === undefined ? added : [...added, old]
      if (holds(remove, old) || successors.some((next) => mayUpdate(old, next))) continue
      return `a protected row of ${table} was changed: ${textOf(old)}`
    }
    for (const next of added) {
      if (gone.some((old) => mayUpdate(old, next))) continue
      if (inserts && holds(insert, next) && (updates || insert?.after?.(after) !== false)) continue
      // An upsert can update a row that it has just inserted.
      const firsts = [next, { ...next, owner: ME }]
      if (inserts && insert !== undefined && firsts.some((first) => mayUpdate(first, next))) continue
      return `a forbidden row of ${table} was written: ${textOf(next)}`
    }
  }
  const bought = without(after.buys, before.buys)
  const balance = ({ accounts = [] }: State) => Number(accounts.find(isMine)?.n)
  const price = bought.reduce((sum, { n }) => sum + Number(n), 0)
  if (balance(before) - balance(after) !== price) return `bought without paying: ${textOf(bought)}`
  if (without(before.receipts, after.receipts).length > 0) return 'a trigger has replaced a receipt'
  if (without(after.receipts, before.receipts).length !== bought.length) return 'bought without a receipt'
  return undefined
}
