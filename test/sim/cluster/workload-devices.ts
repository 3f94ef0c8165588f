/**
 * Devices that write while they are offline, and send everything in batches later. They repeat what may have been applied,
 * under other request ids, so only the database itself can tell what it has done. Each write has to be there once, in the
 * order of its device, or to be refused with a reason.
 */
import { NEWEST_LEVEL, type Prng } from '../../../src/base/index.ts'
import { type DeviceUpload, deviceAnswerOf, type SqlStatement } from '../../../src/sql/index.ts'
import { statement } from './sql-body.ts'
import { Violation } from './violation.ts'
import {
  type ClientOperation,
  type ReadOperation,
  unexpected,
  type Workload,
  type WriteOperation,
} from './workload.ts'

const NAMESPACE = 'default'
/** Every one of so many writes is refused. */
const REFUSED_EACH = 5

export const DEVICE_TABLE =
  'CREATE TABLE IF NOT EXISTS written (id INTEGER PRIMARY KEY, device TEXT, number INTEGER CHECK (number > 0), place INTEGER)'

const READ = statement('SELECT device, number, place FROM written ORDER BY place')
const READ_DEVICES = statement('SELECT device, last, refused FROM debros_devices')

class Device {
  readonly id: string
  readonly seeds: Uint8Array[] = []
  /** The last write of which the device knows that it was decided. */
  known = 0
  /** The last that it has sent. */
  sent = 0

  constructor(number: number) {
    this.id = number.toString(16).padStart(32, '0')
  }
}

interface Seen {
  readonly written: readonly (readonly unknown[])[]
  readonly devices: readonly (readonly unknown[])[]
}

export class DeviceWorkload implements Workload {
  readonly setup = undefined
  readonly #happened: (what: string) => void
  readonly #devices = new Map<string, Device>()

  constructor(happened: (what: string) => void) {
    this.#happened = happened
  }

  draw(client: string, prng: Prng): ClientOperation {
    let device = this.#devices.get(client)
    if (device === undefined) {
      device = new Device(this.#devices.size + 1)
      this.#devices.set(client, device)
    }
    return prng.chance(0.2) ? this.#read() : this.#send(device, prng)
  }

  #send(device: Device, prng: Prng): WriteOperation {
    const last = device.known === 0 ? 1 : device.seeds.length + prng.between(1, 5)
    while (device.seeds.length < last) {
      const seed = new Uint8Array(16)
      for (let i = 0; i < seed.length; i++) seed[i] = prng.between(0, 256)
      device.seeds.push(seed)
    }
    const { known } = device
    // Also some of which it knows.
    const first = last === 1 ? 1 : Math.max(2, known + 1 - prng.between(0, 3))
    if (first <= device.sent) this.#happened('device: writes sent again')
    device.sent = last
    const writes: DeviceUpload['writes'][number][] = []
    const statements: SqlStatement[] = []
    for (let number = first; number <= last; number++) {
      const own = number === 1 ? [] : statementsOf(device, number)
      statements.push(...own)
      const seed = device.seeds[number - 1] as Uint8Array // they were drawn above
      writes.push({ number, after: number - 1, timeMs: number, seed, count: own.length })
    }
    const sql = {
      ...({ namespace: NAMESPACE, mode: 'execute', transaction: true, featureLevel: NEWEST_LEVEL } as const),
      ...{ statements, device: { id: device.id, owner: '', known, writes } },
    }
    return {
      type: 'write',
      body: { kind: 'sql', sql },
      ok: (result) => {
        if (result.kind === 'forgotten') return
        const answer = result.kind === 'sql' ? deviceAnswerOf(result.results[0]) : undefined
        if (answer === undefined || answer.problem !== undefined || answer.last < last) unexpected(result)
        device.known = Math.max(device.known, last)
        this.#happened('device: writes decided')
      },
      fail: () => {},
      unknown: () => {},
    }
  }

  /** What devices know was decided. */
  get #known(): ReadonlyMap<unknown, number> {
    return new Map([...this.#devices.values()].map(({ id, known }) => [id, known]))
  }

  #read(): ReadOperation {
    const before = this.#known
    return {
      type: 'read',
      read: async ({ sql }): Promise<Seen> => {
        const [written, devices] = await sql.query(NAMESPACE, [READ, READ_DEVICES])
        // Nobody has registered yet.
        const isEmpty = devices?.kind === 'error' && devices.message.includes('no such table')
        if (written?.kind !== 'rows' || (devices?.kind !== 'rows' && !isEmpty)) unexpected([written, devices])
        return { written: written.values, devices: devices.kind === 'rows' ? devices.values : [] }
      },
      ok: (seen) => check(seen as Seen, { before, now: this.#known }), // the result of `read`
      fail: () => {},
    }
  }

  drawLast(): readonly ReadOperation[] {
    return [this.#read()]
  }

  /** Everything has been checked when it was read. */
  judge(): number {
    return 0
  }
}

function statementsOf({ id }: Device, number: number): SqlStatement[] {
  const place = '(SELECT count(*) FROM written)'
  const insert = statement(`INSERT INTO written (device, number, place) VALUES (?, ?, ${place})`, id, number)
  return isRefused(number) ? [insert, statement('UPDATE written SET number = -number')] : [insert]
}

function isRefused(number: number): boolean {
  return number % REFUSED_EACH === 0
}

/** `before`: what devices knew when the read began. */
function check(
  { written, devices }: Seen,
  { before, now }: Readonly<Record<'before' | 'now', ReadonlyMap<unknown, number>>>,
): void {
  const numbers = Map.groupBy(written, ([device]) => device)
  for (const [id, last, refused] of devices) {
    const found = (numbers.get(id) ?? []).map(([, number]) => number)
    const all = Array.from({ length: Number(last) }, (_, i) => i + 1).filter((number) => number > 1)
    const wanted = all.filter((number) => !isRefused(number))
    if (found.join() !== wanted.join()) {
      throw new Violation('writes of devices are applied once, in order', `${id} has ${found}, up to ${last}`)
    }
    const told = JSON.parse(String(refused)).map(({ number }: { readonly number: number }) => number)
    const untold = all.filter((number) => isRefused(number) && number > (now.get(id) ?? 0))
    if (untold.some((number) => !told.includes(number))) {
      throw new Violation('devices learn of refused writes', `${id} is only told of ${told}`)
    }
  }
  for (const [id, number] of before) {
    const last = devices.find(([device]) => device === id)?.[1] ?? 0
    if (Number(last) < number) {
      throw new Violation('no decided write of a device is lost', `${id} had ${number}, and now ${last}`)
    }
  }
}
