/** Lists and a bank in interactive transactions, see test/transaction-workloads.ts. */
import { DEFAULT_NAMESPACE, type Prng } from '../../../src/base/index.ts'
import { checkBank } from '../../checkers/bank.ts'
import type { OpenOperation } from '../../checkers/history.ts'
import { checkListAppend } from '../../checkers/list-append.ts'
import {
  balancesOf,
  INITIAL_BALANCES,
  InteractiveBank,
  InteractiveLists,
  READ_BALANCES,
  type Rows,
  readList,
  streamOver,
} from '../../transaction-workloads.ts'
import { sqlBody, statement } from './sql-body.ts'
import { type ClientOperation, judged, type ReadOperation, unexpected, type Workload } from './workload.ts'

const PAUSES = 0.04

export class TransactionWorkload implements Workload {
  readonly setup = sqlBody(
    DEFAULT_NAMESPACE,
    [...InteractiveLists.SETUP, ...InteractiveBank.SETUP].map((sql) => statement(sql)),
  )
  readonly #lists: InteractiveLists
  readonly #bank: InteractiveBank
  readonly #happened: (what: string) => void

  constructor(now: () => number, happened: (what: string) => void) {
    this.#lists = new InteractiveLists(now)
    this.#bank = new InteractiveBank(now)
    this.#happened = happened
  }

  draw(client: string, prng: Prng): ClientOperation {
    const script = prng.pick([this.#lists, this.#bank])
    return {
      type: 'batches',
      run: (batches, sleep) =>
        script.step({
          client,
          prng,
          stream: streamOver(batches),
          sleep,
          pauses: PAUSES,
          happened: this.#happened,
        }),
    }
  }

  drawLast(client: string): readonly ReadOperation[] {
    const lists = this.#lists.lists.map((key) => {
      const open = this.#lists.recorder.invoke(`${client} ${key}`, [{ type: 'read', key }])
      return read(open, readList(key), (rows) => [rows.map(([value]) => Number(value))])
    })
    return [...lists, read(this.#bank.recorder.invoke(client, { type: 'read' }), READ_BALANCES, balancesOf)]
  }

  judge(): number {
    return (
      judged('list-append history', checkListAppend(this.#lists.recorder.history())) +
      judged('bank history', checkBank(this.#bank.recorder.history(), { initial: INITIAL_BALANCES }))
    )
  }
}

function read<Output>(
  open: OpenOperation<Output>,
  text: string,
  outputOf: (rows: Rows) => Output,
): ReadOperation {
  return {
    type: 'read',
    read: async ({ sql }) => {
      const [result] = await sql.query(DEFAULT_NAMESPACE, [statement(text)])
      return outputOf(result?.kind === 'rows' ? result.values : unexpected(result))
    },
    ok: (value) => open.ok(value as Output), // the result of `read`
    fail: () => open.fail(),
  }
}
