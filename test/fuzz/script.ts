/** What the generator writes and the oracles judge. A script replays without its seed, and is stored as commented SQL. */
import { z } from 'zod'
import type { SqlStatement, TablePart } from '../../src/sql/index.ts'
import type { RowCaller } from '../../src/sql/portable/index.ts'

export const PATH_NAMES = [
  'cold',
  'restored',
  'new instance',
  'exact count',
  'no statement cache',
  'batched',
  'unawaited',
  'other capture',
] as const
export type PathName = (typeof PATH_NAMES)[number]

export interface Setup {
  /** The replicas that are compared with the warm one. */
  readonly paths: readonly PathName[]
  readonly foreignKeys?: boolean
  readonly captures?: boolean
  /** A small budget for the results of logged requests. */
  readonly resultBytesMax?: number
  /** An oracle that only suits some scripts. */
  readonly reference?: 'stock' | 'visible rows' | 'readers'
}

export interface Request {
  readonly statements: readonly string[]
  /** A log entry by default. A draft is an interactive transaction, and `offline` the write of a sync client. */
  readonly as?: 'read' | 'batch' | 'draft' | 'offline'
  readonly transaction?: boolean
  /** A batch or a draft comes from a libSQL client, for which DROP TABLE keeps child rows. */
  readonly isStream?: boolean
  /** Whether the stream's client has left foreign keys off. */
  readonly isMarked?: boolean
  /** The filters and omitted columns of a sync client. */
  readonly parts?: readonly TablePart[]
  /** The sync client has not seen the writes since its last one. */
  readonly isStale?: boolean
  readonly caller?: RowCaller
  readonly qualifyColumns?: boolean
  readonly valueBytesMax?: number
  readonly stepsMax?: number
  readonly countsWork?: boolean
  readonly isTrial?: boolean
  readonly databaseBytesMax?: number
  readonly changedBytesMax?: number
  /** The values of `:p` and `:q`. */
  readonly parameters?: Readonly<Record<string, number | string | null>>
}

export interface Script {
  readonly setup: Setup
  readonly requests: readonly Request[]
}

/** Ends runaway queries within a fraction of a second. Replicas estimate a budget of this size, as they do the default. */
export const AMPLE_STEPS = 2_000_000

export function statementsOf({ statements, parameters = { p: null, q: null } }: Request): SqlStatement[] {
  return statements.map((sql) => ({
    sql,
    positional: [],
    named: Object.fromEntries(Object.entries(parameters).filter(([name]) => sql.includes(` :${name} `))),
  }))
}

export function formatScript({ setup, requests }: Script): string {
  const lines = requests.flatMap(({ statements, ...options }) => [
    `-- request ${JSON.stringify(options)}`,
    ...statements.map((sql) => `${sql};`),
  ])
  return `-- setup ${JSON.stringify(setup)}\n${lines.join('\n')}\n`
}

const flag = z.boolean().optional()
const count = z.number().optional()
const anything = z.unknown().optional()
const SETUP = z.strictObject({
  paths: z.array(z.enum(PATH_NAMES)),
  foreignKeys: flag,
  captures: flag,
  resultBytesMax: count,
  reference: z.enum(['stock', 'visible rows', 'readers']).optional(),
})
const OPTIONS = z.strictObject({
  as: z.enum(['read', 'batch', 'draft', 'offline']).optional(),
  ...{
    transaction: flag,
    isStream: flag,
    isMarked: flag,
    isStale: flag,
    qualifyColumns: flag,
    countsWork: flag,
    isTrial: flag,
  },
  ...{ stepsMax: count, valueBytesMax: count, databaseBytesMax: count, changedBytesMax: count },
  ...{ caller: anything, parts: anything, parameters: anything },
})

function parseOptions(schema: z.ZodType, json: string) {
  try {
    return schema.parse(JSON.parse(json)) as object
  } catch (error) {
    throw new Error(
      `${json}: ${error instanceof z.ZodError ? z.prettifyError(error) : (error as Error).message}`,
    )
  }
}

/** Other comments are ignored. Throws for an invalid script, which would otherwise pass. */
export function parseScript(text: string): Script {
  const [head = '', ...parts] = text.split(/^-- request /m)
  if (parts.length === 0 || /^(?!--).*\S/m.test(head))
    throw new Error('statements must follow a line "-- request {}"')
  const requests = parts.map((part) => {
    const [options = '', ...lines] = part.split('\n')
    const statements = lines.filter((line) => line !== '' && !line.startsWith('--'))
    return { ...parseOptions(OPTIONS, options), statements: statements.map((line) => line.replace(/;$/, '')) }
  })
  return {
    setup: parseOptions(SETUP, /^-- setup (.*)/m.exec(head)?.[1] ?? '{"paths":[]}') as Setup,
    requests,
  }
}
