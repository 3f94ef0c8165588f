/**
 * List-append and bank workloads of interactive transactions, for the simulator and for real processes. Each statement is
 * a request of its own. Some transactions roll back, some pause until they have lost the lease, and plain writes compete.
 */
import type { BatchService } from '../src/api/index.ts'
import type { Prng } from '../src/base/index.ts'
import { TIMING } from '../src/base/index.ts'
import { NEW_SESSION } from '../src/sql/portable/index.ts'
import type { BankInput, BankOutput } from './checkers/bank.ts'
import { HistoryRecorder, type OpenOperation } from './checkers/history.ts'
import type { ListAppendInput, ListAppendOutput } from './checkers/list-append.ts'

export type Rows = readonly (readonly unknown[])[]

/** One connection. */
export interface Stream {
  /** Sends one request. Rejects with an error that has a `code` and an `outcome`, also if the statement fails. */
  send(sql: string): Promise<Rows>
  /** Rolls back. Never rejects. */
  close(): Promise<void>
}

export interface Turn {
  readonly client: string
  readonly prng: Prng
  readonly stream: Stream
  readonly sleep: (ms: number) => Promise<unknown>
  /** The share of transactions that pause until their lease is lost. */
  readonly pauses: number
  readonly happened?: (what: string) => void
}

export class StreamFailure extends Error {
  readonly code: string
  readonly outcome: 'not-applied' | 'unknown'

  constructor(code: string, message: string, outcome: 'not-applied' | 'unknown' = 'not-applied') {
    super(`${code}: ${message}`)
    this.code = code
    this.outcome = outcome
  }
}

export function streamOver(batches: Pick<BatchService, 'run' | 'abandon'>): Stream {
  let last: Omit<Awaited<ReturnType<BatchService['run']>>, 'results'> = { state: NEW_SESSION }
  return {
    async send(sql) {
      const { results, ...rest } = await batches.run({ ...last, steps: [{ sql, positional: [], named: {} }] })
      last = rest
      const [result] = results
      if (result?.kind === 'error') throw new StreamFailure(result.code, result.message)
      if (result?.kind !== 'done') throw new Error(`${sql} has no result`)
      return result.values
    },
    async close() {
      if (last.transaction !== undefined) await batches.abandon(last.transaction).catch(() => {})
    },
  }
}

/** No fault explains these. */
const STATEMENT_FAULT = /^(?:SQLITE_(?!BUSY)|SQL_PARSE_|SQL_FAILED|ARGS_|REQUEST_INVALID)/

/** Undefined from `work` rolls back. Without `begin`, `work` must send one statement. */
async function perform<Output>(
  turn: Turn,
  open: OpenOperation<Output>,
  begin: string | undefined,
  work: (send: Stream['send']) => Promise<Output | undefined>,
): Promise<void> {
  const { prng, stream, sleep, happened } = turn
  const kind = begin === undefined ? 'statement' : 'transaction'
  let pausesAfter = begin !== undefined && prng.chance(turn.pauses) ? prng.between(1, 4) : -1
  let mayApply = begin === undefined
  try {
    if (begin !== undefined) await stream.send(begin)
    const output = await work(async (sql) => {
      const rows = await stream.send(sql)
      if (--pausesAfter === 0)
        await sleep(1.5 * TIMING.leaseMs.idle).then(() => happened?.('transaction paused'))
      return rows
    })
    if (begin !== undefined && (output === undefined || prng.chance(0.1))) {
      if (prng.chance(0.5)) await stream.send('ROLLBACK')
      open.fail()
      happened?.('transaction rolled back')
      return
    }
    mayApply = true
    if (begin !== undefined) await stream.send('COMMIT')
    if (output === undefined) open.fail()
    else open.ok(output)
    happened?.(`${kind} committed`)
  } catch (error) {
    const { code, outcome } = error as Partial<StreamFailure>
    if (mayApply && outcome !== 'not-applied') open.unknown()
    else open.fail()
    if (outcome === undefined || STATEMENT_FAULT.test(String(code))) throw error
    happened?.(`${kind} failed${mayApply ? ' at its commit' : ''}: ${code}`)
  } finally {
    await stream.close()
  }
}

const BEGINS = ['BEGIN', 'BEGIN IMMEDIATE']
const READ_ONLY = 'BEGIN TRANSACTION READONLY'

/** Then clients continue with new lists, so that reads stay short. */
const VALUES_PER_LIST = 100

export class InteractiveLists {
  static readonly SETUP = [
    'CREATE TABLE IF NOT EXISTS tx_lists (id INTEGER PRIMARY KEY, list TEXT, value INTEGER, at, draw)',
    'CREATE INDEX IF NOT EXISTS tx_by_list ON tx_lists (list)',
  ]
  readonly recorder: HistoryRecorder<ListAppendInput, ListAppendOutput>
  readonly #lists = new Set<string>()
  #values = 0

  constructor(now: () => number) {
    this.recorder = new HistoryRecorder({ now })
  }

  step(turn: Turn): Promise<void> {
    const { prng } = turn
    const isPlain = prng.chance(0.25)
    const isReadOnly = !isPlain && prng.chance(0.3)
    const input: ListAppendInput = Array.from({ length: isPlain ? 1 : prng.between(1, 5) }, () => {
      const key = `${prng.pick(['x', 'y', 'z'])}${Math.floor(this.#values / VALUES_PER_LIST)}`
      this.#lists.add(key)
      const isRead = isReadOnly || prng.chance(isPlain ? 0.2 : 0.5)
      return isRead ? { type: 'read', key } : { type: 'append', key, value: ++this.#values }
    })
    return this.#run(turn, input, isPlain ? undefined : isReadOnly ? READ_ONLY : prng.pick(BEGINS))
  }

  /** The lists so far, for the last read. */
  get lists(): readonly string[] {
    return [...this.#lists]
  }

  async finish(turn: Turn): Promise<void> {
    for (const key of this.lists) await this.#run(turn, [{ type: 'read', key }], undefined)
  }

  #run(turn: Turn, input: ListAppendInput, begin: string | undefined): Promise<void> {
    return perform(turn, this.recorder.invoke(turn.client, input), begin, async (send) => {
      const output: (number[] | null)[] = []
      for (const step of input) {
        if (step.type === 'read') {
          output.push((await send(readList(step.key))).map(([value]) => Number(value)))
          continue
        }
        // The commit must reproduce the time and the random number that the caller has seen.
        const values = `'${step.key}', ${step.value}, unixepoch('subsec'), random()`
        await send(`INSERT INTO tx_lists (list, value, at, draw) VALUES (${values}) RETURNING at, draw`)
        output.push(null)
      }
      return output
    })
  }
}

export function readList(key: string): string {
  return `SELECT value FROM tx_lists WHERE list = '${key}' ORDER BY id`
}

const ACCOUNTS = ['ann', 'ben', 'cem', 'dua', 'eli']
export const INITIAL_BALANCES = Object.fromEntries(ACCOUNTS.map((name) => [name, 100]))
export const READ_BALANCES = 'SELECT name, balance FROM tx_accounts'

export class InteractiveBank {
  /** There is no CHECK, so only serializability prevents an overdraft. */
  static readonly SETUP = [
    'CREATE TABLE IF NOT EXISTS tx_accounts (name TEXT PRIMARY KEY, balance INTEGER NOT NULL)',
    ...Object.entries(INITIAL_BALANCES).map(
      ([name, balance]) => `INSERT OR IGNORE INTO tx_accounts VALUES ('${name}', ${balance})`,
    ),
  ]
  readonly recorder: HistoryRecorder<BankInput, BankOutput>

  constructor(now: () => number) {
    this.recorder = new HistoryRecorder({ now })
  }

  step(turn: Turn): Promise<void> {
    const { client, prng } = turn
    const balanceOf = async (send: Stream['send'], name: string): Promise<number> =>
      Number((await send(`${READ_BALANCES} WHERE name = '${name}'`))[0]?.[1])
    if (prng.chance(0.25)) {
      const open = this.recorder.invoke(client, { type: 'read' })
      return perform(turn, open, prng.pick([READ_ONLY, 'BEGIN']), async (send) => {
        const balances: Record<string, number> = {}
        for (const name of ACCOUNTS) balances[name] = await balanceOf(send, name)
        return balances
      })
    }
    const from = prng.pick(ACCOUNTS)
    const to = prng.pick(ACCOUNTS.filter((name) => name !== from))
    const amount = prng.between(1, 60)
    const open = this.recorder.invoke(client, { type: 'transfer', from, to, amount })
    if (prng.chance(0.3)) {
      const transfer = `UPDATE tx_accounts SET balance = balance + iif(name = '${to}', ${amount}, -${amount})
        WHERE name IN (SELECT column1 FROM (VALUES ('${from}'), ('${to}')), tx_accounts
          WHERE name = '${from}' AND balance >= ${amount}) RETURNING name`
      return perform(turn, open, undefined, async (send) =>
        (await send(transfer)).length > 0 ? null : undefined,
      )
    }
    // The client computes the balances, so a stale read would create or destroy money.
    return perform(turn, open, prng.pick(BEGINS), async (send) => {
      const [debited, credited] = [
        (await balanceOf(send, from)) - amount,
        (await balanceOf(send, to)) + amount,
      ]
      if (debited < 0) return undefined
      await send(`UPDATE tx_accounts SET balance = ${debited} WHERE name = '${from}'`)
      await send(`UPDATE tx_accounts SET balance = ${credited} WHERE name = '${to}'`)
      return null
    })
  }

  finish(turn: Turn): Promise<void> {
    return perform(turn, this.recorder.invoke(turn.client, { type: 'read' }), undefined, async (send) =>
      balancesOf(await send(READ_BALANCES)),
    )
  }
}

export function balancesOf(rows: Rows): BankOutput {
  return Object.fromEntries(rows.map(([name, balance]) => [name, Number(balance)]))
}
