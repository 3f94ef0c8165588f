/** An app that makes the same calls over the database socket and over HTTP, and describes all that it can observe. */
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { json } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import { inspect } from 'node:util'
import * as esm from '@libsql/client'
import * as web from '@libsql/client/web'
import * as kyselys from './node_modules/@libsql/kysely-libsql/node_modules/@libsql/client/lib-esm/node.js'
import * as prismas from './node_modules/@prisma/adapter-libsql/node_modules/@libsql/client/lib-esm/node.js'

const require = createRequire(import.meta.url)
const PACKAGES = { esm, web, kyselys, prismas, cjs: require('@libsql/client') }
const { TURSO_DATABASE_URL: url, TURSO_AUTH_TOKEN: authToken } = process.env
const PATHS = {
  hook: { url, authToken },
  // An option that the hook does not know leaves only the global `fetch`, as in a bundle.
  fetch: { url, authToken, concurrency: 20 },
  http: { url: url.replace('127.0.0.1', 'localhost'), authToken },
}

const describe = (value) => inspect(value, { showHidden: true, depth: 5, maxStringLength: 200 })
const describeResult = (result) => [
  describe(result),
  JSON.stringify(result)?.slice(0, 2_000),
  describe(result?.rows?.slice(0, 3).map(Object.getOwnPropertyDescriptors)),
]

async function outcomeOf(call) {
  try {
    return [await call()].flat().map(describeResult)
  } catch (error) {
    const { name, code, message, statementIndex, cause } = error
    return { error: [error.constructor.name, name, code, message, statementIndex, cause?.name, cause?.code] }
  }
}

const VALUES = {
  bigint: BigInt,
  bytes: (text) => Buffer.from(text),
  date: (ms) => new Date(ms),
  number: Number,
  long: (length) => 'é'.repeat(length),
}
const revive = (value) => (value?.as ? VALUES[value.as](value.of) : value)
const statementOf = ({ sql, args }) =>
  args === undefined ? sql : { sql, args: Array.isArray(args) ? args.map(revive) : args }

async function run(client, { kind, statements, mode, end }) {
  const [first] = statements.map(statementOf)
  if (kind === 'execute') return await outcomeOf(() => client.execute(first))
  if (kind === 'two arguments') return await outcomeOf(() => client.execute(first.sql ?? first, first.args))
  if (kind === 'batch') return await outcomeOf(() => client.batch(statements.map(statementOf), mode))
  if (kind === 'close') return await outcomeOf(() => client.close())
  const outcomes = []
  const transact = async () => {
    const transaction = await client.transaction(mode)
    const send = (one) =>
      outcomeOf(() =>
        one.inBatch ? transaction.batch([statementOf(one)]) : transaction.execute(statementOf(one)),
      )
    for (const one of statements) outcomes.push(await send(one))
    outcomes.push(transaction.closed, await outcomeOf(() => transaction[end]()), transaction.closed)
    outcomes.push(await send({ sql: 'SELECT 1' }), await outcomeOf(() => transaction.commit()))
    await transaction.rollback()
  }
  return [await outcomeOf(transact), outcomes]
}

const RESET = `DROP TABLE IF EXISTS child; DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS made;
  CREATE TABLE t (id INTEGER PRIMARY KEY, a, b REAL, c TEXT UNIQUE); INSERT INTO t VALUES (1, 2, 3, 'x');
  CREATE TABLE child (parent REFERENCES t)`
const clients = Object.fromEntries(
  Object.entries(PATHS).map(([name, config]) => [name, esm.createClient(config)]),
)

const ROUTES = {
  async '/compare'({ name, intMode, calls }) {
    const outcomes = {}
    for (const [path, config] of Object.entries(PATHS)) {
      await clients.http.executeMultiple(RESET)
      const client = PACKAGES[name].createClient({ ...config, intMode })
      outcomes[path] = []
      for (const call of calls) outcomes[path].push(await run(client, call))
      if (Object.hasOwn(client, 'execute') !== (path === 'hook'))
        throw new Error(`${path} takes another path`)
    }
    return outcomes
  },
  /** Makes one call on all paths at once. */
  async '/each'(call) {
    const outcomes = Object.entries(clients).map(async ([path, client]) => [path, await run(client, call)])
    return Object.fromEntries(await Promise.all(outcomes))
  },
  async '/begin'({ sql }) {
    await (await clients.hook.transaction('write')).execute(sql)
  },
  async '/revoked'() {
    const transaction = await clients.hook.transaction('read')
    await transaction.execute('SELECT 1')
    await outcomeOf(() => clients.hook.execute('CREATE TABLE waiting (a)'))
    const call = { kind: 'execute', statements: [{ sql: 'SELECT * FROM t' }] }
    while (!(await run(clients.http, call)).error);
    return [await ROUTES['/each'](call), await outcomeOf(() => transaction.commit())]
  },
  /** Reads many large results at once. */
  async '/burst'({ count, chars }) {
    const read = async () =>
      (await clients.hook.execute(`SELECT printf('%.*c', ${chars}, 'x') AS v`)).rows[0].v.length
    await read()
    return [...new Set(await Promise.all(Array.from({ length: count }, read)))]
  },
  /** Aborts an INSERT that waits for the write lease. */
  async '/abort'() {
    await clients.hook.execute('CREATE TABLE aborted (a)')
    const holder = await clients.hook.transaction('write')
    await holder.execute('INSERT INTO aborted VALUES (1)')
    const signal = AbortSignal.timeout(300)
    const impatient = esm.createClient({ url, authToken, fetch: (request) => fetch(request, { signal }) })
    const abandoned = await impatient.transaction('write')
    const outcome = await outcomeOf(() => abandoned.execute('SELECT 1'))
    await setTimeout(300)
    await holder.commit()
    return outcome
  },
  /** Inserts twice through a global `fetch` that caches, as Next.js's can. */
  async '/cached'() {
    const [original, cache] = [globalThis.fetch, new Map()]
    await clients.http.executeMultiple('DROP TABLE IF EXISTS cached; CREATE TABLE cached (a)')
    const caching = async (request) => {
      const key = await request.clone().text()
      if (!cache.has(key)) cache.set(key, await original(request))
      return cache.get(key).clone()
    }
    globalThis.fetch = Object.assign(caching, { isPatched: true })
    const client = esm.createClient(PATHS.fetch)
    for (const _ of [1, 2]) await client.execute('INSERT INTO cached VALUES (1)')
    const { isPatched } = globalThis.fetch
    globalThis.fetch = original
    return [isPatched, (await clients.http.execute('SELECT * FROM cached')).rows.length]
  },
  '/exit': () => process.exit(1),
  /** Runs the statement with ever higher numbers on each of many clients. Returns the numbers that were acknowledged. */
  async '/load'({ sql, count, ms }) {
    const [untilMs, acknowledged, errors] = [performance.now() + ms, [], new Set()]
    let last = 0
    const loop = async (_, i) => {
      const client = esm.createClient(Object.values(PATHS)[sql.startsWith('SELECT') ? 0 : i % 3])
      while (performance.now() < untilMs) {
        const n = ++last
        await client.execute({ sql, args: [n] }).then(
          () => acknowledged.push(n),
          (error) => errors.add(error.code),
        )
      }
    }
    await Promise.all(Array.from({ length: count }, loop))
    return { acknowledged, errors: [...errors] }
  },
}

createServer(async (request, response) => {
  try {
    const result = await ROUTES[request.url]?.(await json(request))
    response.end(JSON.stringify(result ?? null))
  } catch (error) {
    response.writeHead(500).end(inspect(error))
  }
}).listen(process.env.PORT)
