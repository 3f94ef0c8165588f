/** The shell at a terminal, simulated by a pair of streams: history, completion, Ctrl-C. */
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Endpoint } from '../../../../src/cli/http/endpoint.ts'
import { Completion } from '../../../../src/cli/shell/completion.ts'
import { addToHistory, readHistory } from '../../../../src/cli/shell/line-source.ts'
import { TestEngine } from '../../sql/support.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { DEBROS_STATUS, fakeServer, type Handler } from './fake-server.ts'
import { Person } from './person.ts'

const CTRL_C = '\u0003'
const CTRL_D = '\u0004'
const UP = '\u001b[A'

async function person(handler: Handler, env?: Record<string, string>): Promise<Person & { asked: string[] }> {
  const asked: string[] = []
  const { port } = await fakeServer((one) => {
    // Like a released node.
    if (one.url === '/console/api/transaction') return { status: 404 }
    asked.push(one.body)
    return handler(one)
  }, DEBROS_STATUS)
  return Object.assign(new Person(port, env).start(), { asked })
}

describe('a terminal', () => {
  test('prompts, continues to the semicolon, and ends with Ctrl-D', async () => {
    const user = await person(() => [{ rows_affected: 1 }])
    await user.sees('running debros 1.2.3\n')
    await user.sees(`127.0.0.1:${user.port}> `)
    user.type('DELETE FROM t\n')
    await user.sees('...> ')
    user.type('WHERE v = 1;\n')
    await user.sees('1 row affected\n')
    await user.enters('CREATE TABLE u (v);')
    await user.sees('ok\n')
    await user.sees(`127.0.0.1:${user.port}> `)
    user.type(CTRL_D)
    await user.sees('bye~\n')
    expect(await user.code).toBe(0)
    expect(user.asked).toEqual(['["DELETE FROM t\\nWHERE v = 1;"]', '["CREATE TABLE u (v);"]'])
  })

  test('an unfinished statement - the shell says what is missing', async () => {
    const user = await person(() => [{}])
    await user.enters('SELECT 1')
    await user.sees('...> ')
    user.type('.quit\n')
    await user.sees('end it with a semicolon, or press Ctrl-C to cancel\n')
    await user.sees('...> ')
    user.type(CTRL_D)
    await user.sees('ERR! statement not run (missing semicolon): SELECT 1 .quit\n')
    expect([await user.code, user.asked]).toEqual([0, []])
  })

  test('pasted text - keeps its tabs, and runs at its semicolons', async () => {
    const user = await person(() => [{}])
    await user.sees('> ')
    user.type('CREATE TABLE t (\n\tsel\tTEXT\n);\nSELECT\t1;\n')
    await user.sees('ok\n')
    await user.sees('ok\n')
    await user.enters('.quit')
    await user.code
    expect(user.asked).toEqual(['["CREATE TABLE t (\\n\\tsel\\tTEXT\\n);"]', '["SELECT\\t1;"]'])
  })

  test('a line begun while a statement ran - can be continued afterwards', async () => {
    const user = await person(({ body }) => {
      if (body.includes('1')) user.type('SELECT')
      return [{}]
    })
    await user.enters('SELECT 1;')
    await user.enters(' 2;')
    await user.sees('ok\n')
    await user.enters('.quit')
    await user.code
    expect(user.asked).toEqual(['["SELECT 1;"]', '["SELECT 2;"]'])
  })

  test('Ctrl-C - drops the line, and what was open before it', async () => {
    const user = await person(() => [{}])
    await user.enters("SELECT 0; SELECT 'a")
    await user.sees('...> ')
    user.type(`b${CTRL_C}`)
    await user.sees('^C\n')
    await user.enters('SELECT 1;')
    await user.sees('ok\n')
    await user.sees('> ')
    user.type(CTRL_C)
    await user.sees('(to exit, press Ctrl-D or enter .quit)')
    await user.enters('.quit')
    expect(await user.code).toBe(0)
    expect(user.asked).toEqual(['["SELECT 1;"]'])
  })

  test('data for another database - is reported as left out, and Ctrl-C ends that', async () => {
    const user = await person(() => [{}])
    await user.enters('BEGIN;')
    await user.enters('\\dt')
    await user.enters('DELETE FROM t;')
    await user.enters('COMMIT;')
    await user.sees('0 rows affected\n')
    await user.enters('COPY t FROM stdin;')
    await user.sees('...> ')
    user.type('DELETE FROM u;\n')
    await user.sees('...> ')
    user.type(CTRL_C)
    await user.sees('^C\n')
    await user.enters('SELECT 1;')
    await user.sees('ok\n')
    await user.enters('.quit')
    await user.code
    expect(user.asked).toEqual(['["DELETE FROM t;"]', '["SELECT 1;"]'])
  })

  test('Ctrl-C - cancels the running statement', async () => {
    const { promise: never } = Promise.withResolvers<unknown[]>()
    const user = await person(({ body }) => {
      if (!body.includes('slow')) return [{}]
      user.type(CTRL_C)
      return never
    })
    await user.enters('SELECT slow;')
    await user.sees('ERR! canceled; a write may still be applied\n')
    await user.enters('SELECT 1;')
    await user.sees('ok\n')
    await user.enters('.quit')
    expect(await user.code).toBe(0)
  })

  test('Ctrl-C - leaves no partial backup', async () => {
    const dir = temporaryDirectory()
    const user = await person(() => ({ body: 'SQLite format 3', hangs: true }))
    await user.enters(`.backup ${dir}/b.db`)
    await expect.poll(() => readdirSync(dir)).toEqual([expect.stringMatching(/^b\.db\.\d+\.partial$/)])
    user.type(CTRL_C)
    await user.sees('ERR! canceled\n')
    expect(readdirSync(dir)).toEqual([])
    await user.enters('.quit')
    expect(await user.code).toBe(0)
  })

  test('a namespace - shows in the prompt', async () => {
    const user = await person(() => [])
    await user.enters('.namespace shop')
    await user.sees(`127.0.0.1:${user.port}/shop`)
    await user.enters('.quit')
    await user.code
  })

  test('a transaction on a released node - shows in the prompt, which says when its rows come', async () => {
    const results = [{ columns: ['v'], types: ['text'], values: [['a']] }, { error: 'oh' }]
    const user = await person(() => results)
    await user.enters('BEGIN;')
    await user.sees('the following statements are buffered until COMMIT; ROLLBACK discards them\n')
    await user.sees(`127.0.0.1:${user.port} (transaction)`)
    await user.enters('SELECT * FROM t;')
    await user.sees('statement buffered; its rows are shown when the transaction ends\n')
    await user.enters('DELETE FROM t;')
    await user.enters('COMMIT;')
    expect(await user.sees('Error: oh\nthe transaction was rolled back\n')).not.toContain('| a |')
    await user.enters('.quit')
    await user.code
  })

  test('an open transaction - is kept alive during a pause, and stays in the prompt once it is lost', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
    onTestFinished(() => void vi.useRealTimers())
    const { port, asked } = await fakeServer(({ body }) => {
      if (!body.includes('DELETE')) return { body: JSON.stringify({ results: [], transaction: 'h' }) }
      return { status: 400, body: JSON.stringify({ error: 'it is gone', code: 'TRANSACTION_EXPIRED' }) }
    }, DEBROS_STATUS)
    const user = new Person(port).start()
    await user.enters('BEGIN;')
    await user.sees('(transaction)')
    vi.advanceTimersByTime(10_000)
    await expect.poll(() => asked.length, { timeout: 30_000 }).toBe(2)
    for (const table of ['a', 'b']) {
      await user.enters(`DELETE FROM ${table};`)
      await user.sees('it is gone (enter ROLLBACK to continue)')
    }
    await user.enters('ROLLBACK;')
    await user.sees(`${port}>`)
    user.type(CTRL_D)
    await user.code
    expect(asked.slice(1).map(({ body }) => JSON.parse(body))).toEqual([
      { transaction: 'h' },
      { transaction: 'h', statements: ['DELETE FROM a;'] },
      { transaction: 'h', statements: ['DELETE FROM b;'] },
      { transaction: 'h', ends: true },
    ])
  })

  test('confirmations - are for people', async () => {
    const user = await person(({ url }) => (url === '/readyz' ? { status: 503, body: '[+]node ok' } : {}))
    await user.enters('.remove n2')
    await user.sees('node n2 is no longer a member\n')
    await user.enters('.snapshot')
    await user.sees('snapshot taken\n')
    await user.enters('.ready')
    await user.sees('not ready\n[+]node ok\n')
    await user.enters('.quit')
    await user.code
  })

  test('history - of this run and those before, readable by its owner only', async () => {
    const user = await person(() => [{}])
    writeFileSync(join(user.home, '.debros_history'), 'SELECT before\n')
    await user.enters('SELECT 1;')
    await user.enters(' SELECT secret;')
    await user.enters('SELECT 2;')
    await user.enters(`${UP}${UP}${UP}`)
    await user.enters('.quit')
    await user.code
    const file = join(user.home, '.debros_history')
    expect(statSync(file).mode & 0o777).toBe(0o600)
    const [first, second, ...others] = readFileSync(file, 'utf8').trim().split('\n')
    expect([first, second, others.at(-1)]).toEqual(['SELECT before', 'SELECT 1;', '.quit'])
    expect(readFileSync(file, 'utf8')).not.toContain('secret;\n.quit')
  })

  test('Tab - completes', async () => {
    const user = await person(() => [])
    await user.sees('> ')
    user.type('.tab')
    user.type('\t')
    await user.sees('.tables')
    user.type('\n')
    await user.enters('.quit')
    await user.code
  })
})

describe('history file', () => {
  test('size - keeps the newest entries; repeats count once', async () => {
    const file = { path: join(temporaryDirectory(), 'h'), size: 3 }
    await addToHistory(file, ['a', 'b', 'b', 'c', 'd'])
    expect(await readHistory(file)).toEqual(['b', 'c', 'd'])
    await addToHistory(file, ['d', 'e'])
    expect(await readHistory(file)).toEqual(['c', 'd', 'e'])
    await addToHistory({ ...file, size: 0 }, ['f'])
    expect(await readHistory(file)).toEqual([])
  })

  test('a missing home directory - is not a failure', async () => {
    const file = { path: join(temporaryDirectory(), 'none', 'h'), size: 3 }
    await addToHistory(file, ['a'])
    expect(await readHistory(file)).toEqual([])
  })
})

describe('completion', () => {
  async function completion() {
    const values = [
      ['foo', 'id'],
      ['foo', 'first name'],
      ['fruit', 'name'],
    ]
    const server = await fakeServer(() => [{ columns: ['name', 'name'], types: ['text', 'text'], values }])
    const endpoint = new Endpoint({
      scheme: 'http',
      hosts: [`127.0.0.1:${server.port}`],
      prefix: '/',
      timeoutMs: 10_000,
    })
    return { completion: new Completion(endpoint), asked: server.asked }
  }

  test.each<[string, string[], string]>([
    ['.ta', ['.tables'], '.ta'],
    ['.s', ['.schema', '.show', '.snapshot ', '.status ', '.stepdown ', '.sysdump '], '.s'],
    ['.mode j', ['json'], 'j'],
    ['.CONSISTENCY ', ['linearizable', 'none', 'strong', 'weak'], ''],
    ['.timer o', ['off', 'on'], 'o'],
    ['SELECT * FROM fo', ['for', 'foreign', 'foo'], 'fo'],
    ['SELECT fi', ['"first name"'], 'fi'],
    ['SELECT foo.FI', ['"first name"'], 'FI'],
    ['SEL', ['SELECT'], 'SEL'],
    ['SELECT foo.', ['"first name"', 'id'], ''],
    ['SELECT Foo.i', ['id'], 'i'],
    ['SELECT ', [], ''],
  ])('%s', async (line, expected, word) => {
    const { completion: one } = await completion()
    expect(await one.complete(line)).toEqual([expected, word])
  })

  test('names - are requested once, and again after the schema changed', async () => {
    const { completion: one, asked } = await completion()
    // The first `/status` is the fake server's own.
    await one.complete('fo')
    await one.complete('fr')
    expect(asked).toHaveLength(1)
    one.entered('SELECT 1')
    await one.complete('fo')
    expect(asked).toHaveLength(1)
    one.entered('create table x (a)')
    await one.complete('fo')
    expect(asked).toHaveLength(2)
  })

  test('files - for commands that take one', async () => {
    const { completion: one } = await completion()
    const dir = temporaryDirectory()
    mkdirSync(join(dir, 'backups'))
    writeFileSync(join(dir, 'base.db'), '')
    writeFileSync(join(dir, '.hidden'), '')
    expect(await one.complete(`.backup ${dir}/ba`)).toEqual([
      [`${dir}/backups/`, `${dir}/base.db`],
      `${dir}/ba`,
    ])
    expect((await one.complete(`.restore ${dir}/`))[0]).toEqual([`${dir}/backups/`, `${dir}/base.db`])
    expect(await one.complete('.restore /nowhere/x')).toEqual([[], '.restore /nowhere/x'])
  })

  test('names - a broken view hides no others', async () => {
    const engine = new TestEngine()
    engine.execute('CREATE VIEW broken AS SELECT * FROM gone', 'CREATE VIEW healthy AS SELECT 1 AS one')
    const { port } = await fakeServer(({ url }) => [
      { values: engine.rows(url.split('q=')[1].replaceAll('+', ' ')) },
    ])
    const endpoint = new Endpoint({
      scheme: 'http',
      hosts: [`127.0.0.1:${port}`],
      prefix: '/',
      timeoutMs: 10_000,
    })
    expect(await new Completion(endpoint).complete('SELECT healthy.')).toEqual([['one'], ''])
  })

  test('without a server - keywords are still completed', async () => {
    const endpoint = new Endpoint({ scheme: 'http', hosts: ['127.0.0.1:1'], prefix: '/', timeoutMs: 100 })
    expect(await new Completion(endpoint).complete('SEL')).toEqual([['SELECT'], 'SEL'])
  })
})
