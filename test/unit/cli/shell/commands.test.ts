import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { temporaryDirectory } from '../temporary-directory.ts'
import { type Asked, type FakeAnswer, fakeServer, shellWithoutPlaces as shell } from './fake-server.ts'

const ROWS = { columns: ['id', 'name'], types: ['integer', 'text'], values: [[1, 'fiona']], time: 0.0001 }

function json(document: unknown): FakeAnswer {
  return { body: JSON.stringify(document) }
}

/** The requests to the server, without headers. */
function brief(asked: readonly Asked[]): string[] {
  return asked.map(({ method, url, body }) => `${method} ${url}${body === '' ? '' : ` ${body}`}`)
}

describe('the schema', () => {
  test.each([
    ['.tables', 'SELECT name FROM sqlite_master WHERE type="table" ORDER BY name ASC', 'name'],
    ['.Indexes', 'SELECT sql FROM sqlite_master WHERE type="index"', 'sql'],
    ['.SCHEMA', 'SELECT sql FROM sqlite_master WHERE sql IS NOT NULL ORDER BY rowid ASC', 'sql'],
  ])('%s - a read at the level that is set', async (command, sql, column) => {
    const { port, asked } = await fakeServer(() => [
      { columns: [column], types: ['text'], values: [['foo']] },
    ])
    const { out } = await shell(port, [command, '.consistency strong', command])
    const border = `+${'-'.repeat(column.length + 2)}+\n`
    expect(out).toBe(
      `${border}| ${column} |\n${border}| foo${' '.repeat(column.length - 3)} |\n${border}`.repeat(2),
    )
    const parameters = asked.map(({ url }) => new URLSearchParams(url.slice(url.indexOf('?'))))
    expect(parameters.map((one) => [one.get('level'), one.get('q')])).toEqual([
      ['linearizable', sql],
      ['strong', sql],
    ])
  })

  test('refused - is reported as a failure of the command', async () => {
    const { port } = await fakeServer(() => [{ error: 'oh' }])
    expect((await shell(port, ['.tables'])).out).toBe('ERR! oh\n')
  })
})

test('a server without namespaces - gets no request that it could run in its own database', async () => {
  const { port, asked } = await fakeServer(() => ({ status: 404 }))
  const { out } = await shell(port, ['.namespace shop', 'DROP TABLE t;', '.tables'])
  expect(out).toContain('has no namespaces')
  expect(asked.map(({ url }) => url.split('/db/')[0])).toEqual(Array(3).fill('/namespaces/shop'))
})

describe('settings', () => {
  test("rqlite - keeps rqlite's read consistency", async () => {
    const { port, asked } = await fakeServer(() => [ROWS])
    const init = { command: 'rqlite' }
    expect((await shell(port, ['.consistency', 'SELECT 1;'], init)).out).toContain('weak')
    expect(asked.at(-1)?.url).toBe('/db/request')
  })

  test('.show, .consistency, .mode - have their defaults', async () => {
    const { port } = await fakeServer(() => [])
    expect((await shell(port, ['.show', '.consistency', '.mode', '.changes'])).out).toBe(
      `
  blobarray: off
  changes: off
  consistency: linearizable
  forcewrites: off
  mode: column
  output: stdout
  timer: off
linearizable
column
off
`.slice(1),
    )
  })

  test.each([
    ['.consistency auto', "invalid consistency 'auto'. Use 'none', 'weak', 'linearizable', or 'strong'"],
    ['.mode table', "invalid mode 'table'. Use 'column', 'csv', 'json', or 'line'"],
    ['.timer maybe', "invalid option 'maybe'. Use 'on' or 'off' (default)"],
    ['.timer on off', 'too many arguments: on off'],
    ['.tables foo', '.tables takes no argument'],
    ['.nonsense', 'unknown command .nonsense; .help lists them'],
    ['.remove', 'please specify the ID of the node to remove'],
    ['.snapshot x', 'invalid trailing logs value: x'],
    ['.backup', 'please specify an output file for the backup'],
    ['.dump', 'please specify an output file for the SQL text'],
    ['.restore', 'please specify an input file to restore from'],
    ['.boot', 'please specify an input file to boot with'],
    ['.sysdump', 'please specify an output file for the diagnostics'],
    ['.read', 'please specify an input file to read from'],
  ])('%s - is refused', async (line, message) => {
    const { port, asked } = await fakeServer(() => [])
    expect((await shell(port, [line])).out).toBe(`ERR! ${message}\n`)
    expect(asked).toEqual([])
  })

  test('.mode - of rows', async () => {
    const { port } = await fakeServer(() => [ROWS])
    const { out } = await shell(port, [
      '.mode csv',
      'SELECT 1;',
      '.mode JSON',
      'SELECT 1;',
      '.mode line',
      'SELECT 1;',
    ])
    expect(out).toBe('id,name\n1,fiona\n[{"id":1,"name":"fiona"}]\n  id = 1\nname = fiona\n')
  })

  test('.output - results go to a file, failures do not', async () => {
    const results = [ROWS, { error: 'oh' }, ROWS, ROWS]
    const { port } = await fakeServer(() => [results.shift()])
    const file = join(temporaryDirectory(), 'out file.csv')
    const { out } = await shell(port, [
      '.mode csv',
      `.output ${file}`,
      'SELECT 1;',
      'SELECT 2;',
      'SELECT 3;',
      '.output',
      'SELECT 4;',
    ])
    expect(out).toBe('Error: oh\nid,name\n1,fiona\n')
    expect(readFileSync(file, 'utf8')).toBe('id,name\n1,fiona\nid,name\n1,fiona\n')
  })

  test('.help - names every command', async () => {
    const { port } = await fakeServer(() => [])
    const { out } = await shell(port, ['.HELP'])
    for (const command of `.tables .indexes .schema .consistency .status .expvar .nodes .leader .ready .extensions
      .backup .dump .restore .boot .remove .snapshot .reap .stepdown .sysdump .read .mode .output .timer .changes
      .blobarray .forcewrites .show .help .quit .exit`.split(/\s+/))
      expect(out).toMatch(new RegExp(`^\\${command} `, 'm'))
    expect(out).toContain('Show')
  })
})

describe('diagnostics', () => {
  test('.status, .expvar - as a tree, or the part under a key', async () => {
    const { port, asked } = await fakeServer(({ url }) =>
      json(
        url === '/status'
          ? { build: { version: '1' }, store: { raft: { state: 'Leader', term: 3 } } }
          : { http: { queries: 1 } },
      ),
    )
    const { out } = await shell(port, [
      '.status',
      '.status build',
      '.status store.raft',
      '.status x',
      '.expvar',
    ])
    expect(out).toBe(
      `
build:
  version: 1
store:
  raft:
    state: Leader
    term: 3
build:
  version: 1
store.raft:
  state: Leader
  term: 3
ERR! unknown key x; available keys: build, store
http:
  queries: 1
`.slice(1),
    )
    expect(asked.at(-1)?.url).toBe('/debug/vars')
  })

  const NODES = { b: { id: 'b', leader: true, voter: true }, a: { id: 'a', leader: false, voter: true } }

  test('.nodes, .leader - use the same list', async () => {
    const { port, asked } = await fakeServer(() => json(NODES))
    const { out } = await shell(port, ['.leader', '.nodes', '.nodes all'])
    const [a, b] = ['a', 'b'].map((id) => `${id}:\n  id: ${id}\n  leader: ${id === 'b'}\n  voter: true\n`)
    expect(out).toBe(`${b}${a}${b}${a}${b}`)
    expect(brief(asked)).toEqual(['GET /nodes', 'GET /nodes', 'GET /nodes?nonvoters='])
  })

  test('.leader - without one', async () => {
    const { port } = await fakeServer(() => json({ a: { leader: false } }))
    expect((await shell(port, ['.leader'])).out).toBe('ERR! no leader found\n')
  })

  test('.ready - goes by the status code alone', async () => {
    const answers = [
      { body: '[+]node ok' },
      { status: 503, body: '[+]node ok\n[+]leader does not exist' },
      { status: 401 },
    ]
    const { port } = await fakeServer(() => answers.shift() ?? {})
    expect((await shell(port, ['.ready', '.ready', '.ready'])).out).toBe(
      'ready\nnot ready\nERR! unauthorized\n',
    )
  })

  test('.extensions - one name per line, or nothing', async () => {
    const answers = [{ names: ['a.so', 'b.so'] }, {}]
    const { port, asked } = await fakeServer(() => json(answers.shift()))
    expect((await shell(port, ['.extensions', '.extensions'])).out).toBe('a.so\nb.so\n')
    expect(asked[0]?.url).toBe('/status?key=extensions')
  })

  test('.sysdump - of all nodes, even if one does not answer', async () => {
    const server = await fakeServer(({ url }) =>
      url.startsWith('/nodes?nonvoters')
        ? json({
            a: { api_addr: `http://127.0.0.1:${server.port}` },
            b: { api_addr: 'http://127.0.0.1:1' },
            c: { reachable: false },
          })
        : url === '/readyz'
          ? { status: 503, body: 'not yet' }
          : { body: `of ${url}` },
    )
    const file = join(temporaryDirectory(), 'dump')
    expect((await shell(server.port, [`.sysdump ${file}`])).out).toBe('')
    const line = `\n${'='.repeat(41)}\nURL: http://127.0.0.1`
    const text = readFileSync(file, 'utf8')
    expect(text).toContain(`${line}:${server.port}/status?pretty\nStatus: 200 OK\n\nof /status?pretty`)
    expect(text).toContain(`${line}:${server.port}/readyz\nStatus: 503 Service Unavailable\n\nnot yet`)
    expect(text).toContain(`${line}:1/debug/vars\nStatus: connection refused\n`)
    expect(text.match(/^URL/gm)).toHaveLength(8)
  })
})

describe('the cluster', () => {
  test('.remove, .stepdown, .snapshot - silent when done', async () => {
    const { port, asked } = await fakeServer(({ url }) => ({
      status: url === '/snapshot?trailing_logs=5' ? 204 : 200,
    }))
    const { out } = await shell(port, [
      '.remove node 2',
      '.remove "node 2"',
      '.stepdown',
      '.stepdown n3',
      '.snapshot',
      '.snapshot 5',
    ])
    expect(out).toBe('ERR! too many arguments: node 2\n')
    expect(brief(asked)).toEqual([
      'DELETE /remove {"id":"node 2"}',
      'POST /leader?wait=true',
      'POST /leader?wait=true {"id":"n3"}',
      'POST /snapshot?trailing_logs=0',
      'POST /snapshot?trailing_logs=5',
    ])
  })

  test('.reap - says how many', async () => {
    const { port, asked } = await fakeServer(() => json({ snapshots_reaped: 2, wals_checkpointed: 1 }))
    expect((await shell(port, ['.reap'])).out).toBe('snapshots reaped: 2, WALs checkpointed: 1\n')
    expect(brief(asked)).toEqual(['POST /reap'])
  })

  test.each(['.remove x', '.stepdown', '.snapshot', '.reap', '.nodes', '.tables'])(
    '%s - refused by the server',
    async (line) => {
      const { port } = await fakeServer(() => ({ status: 500, body: 'no\n' }))
      expect((await shell(port, [line])).out).toBe(
        'ERR! server responded with 500 Internal Server Error: no\n',
      )
    },
  )
})
