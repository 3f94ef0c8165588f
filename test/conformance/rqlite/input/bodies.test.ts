/** Invalid and very large bodies: they get a clear answer, nothing is half done, and memory is bounded. */
import { describe, expect, test } from 'vitest'
import type { Api } from '../harness/api.ts'
import { useCluster } from '../harness/cluster.ts'
import { residentMiB } from '../harness/memory.ts'

const suite = useCluster()
const MIB = 1024 * 1024
/** What a node may keep after such load, once its garbage is collected. An idle node uses about 150 MiB. */
const RESIDENT_MIB_MAX = 800

async function expectUnharmed(): Promise<void> {
  for (const node of suite.cluster.nodes) {
    expect(await node.query(['SELECT 1'], 'level=linearizable')).toContain('[[1]]')
    const resident = async (): Promise<number> => (await residentMiB(suite.cluster.process(node))) ?? 0
    await expect.poll(resident, { message: `${node.url} in MiB` }).toBeLessThan(RESIDENT_MIB_MAX)
  }
}

/** Returns the answer, or that the connection was closed while the body was still being sent. */
async function sent(
  node: Api,
  path: string,
  body: string,
): Promise<{ status: number; text: string } | 'broken'> {
  try {
    return await node.post(path, body)
  } catch (error) {
    expect((error as NodeJS.ErrnoException).code).toMatch(/^(ECONNRESET|EPIPE)$/)
    return 'broken'
  }
}

describe('bodies', { timeout: 120_000 }, () => {
  test('wrong types anywhere - 400, and nothing happens', async () => {
    const [node] = suite.cluster.nodes
    await node!.execute(['CREATE TABLE typed (v)'])
    const insert = '"INSERT INTO typed VALUES(1)"'
    for (const body of [
      `[${insert}, 1]`,
      `[${insert}, null]`,
      `[${insert}, true]`,
      `[${insert}, {}]`,
      `[${insert}, []]`,
      `[${insert}, [[]]]`,
      `[${insert}, [{"sql": "SELECT 1"}]]`,
      `[${insert}, ["SELECT ?", [1, "2"]]]`,
      `[${insert}, ["SELECT ?", 1e999]]`,
      `[${insert}, ["SELECT ?", {"a": {"b": 1}}]]`,
      `[${insert}`,
      `[${insert}]`.slice(0, -2),
      `{"statements": [${insert}]}`,
      `[${insert},]`,
      `[${insert} ${insert}]`,
      `[${insert.replace('1', '\u0001')}]`,
    ]) {
      for (const path of ['/db/execute', '/db/request', '/db/execute?queue', '/db/execute?transaction']) {
        const { status, text } = await node!.post(path, body)
        expect({ status, path }, body).toEqual({ status: 400, path })
        expect(text).toMatch(/^[^\n]{5,200}\n$/)
      }
    }
    expect(await node!.rows('SELECT count(*) FROM typed', 'level=strong')).toEqual([[0]])
  })

  // SQLite would treat the parameter as NULL, and the mistake would only be noticed much later.
  test('a forgotten parameter - an error, and nothing is written', async () => {
    const [node] = suite.cluster.nodes
    await node!.execute(['CREATE TABLE forgotten (v)'])
    for (const body of ['["INSERT INTO forgotten VALUES(?)"]', '[["INSERT INTO forgotten VALUES(?)"]]']) {
      for (const path of ['/db/execute', '/db/request', '/db/execute?transaction']) {
        expect((await node!.post(path, body)).text).toContain(
          'not enough args to execute query: want 1 got 0',
        )
      }
      await node!.post('/db/execute?queue&wait', body)
    }
    expect(await node!.rows('SELECT count(*) FROM forgotten', 'level=strong')).toEqual([[0]])
  })

  test('invalid UTF-8 - 400 with its position; a NUL - an error', async () => {
    const [node] = suite.cluster.nodes
    for (const bytes of [
      [0xff, 0xfe],
      [0xc3, 0x28],
      [0xed, 0xa0, 0x80],
    ]) {
      const body = Buffer.concat([Buffer.from(`["SELECT '`), Buffer.from(bytes), Buffer.from(`' AS v"]`)])
      expect(await node!.ask('/db/query', { method: 'POST', body }), bytes.join()).toMatchObject({
        status: 400,
        text: expect.stringMatching(
          /^invalid JSON body: it is not UTF-8: byte 0x.. at offset 10, in line 1\n$/,
        ),
      })
    }
    expect(await node!.query([`SELECT 'a\u0000b'`])).toContain('"error"')
  })

  test('endless nesting - 400, and the node keeps running', async () => {
    const [node] = suite.cluster.nodes
    for (const [open, close] of [
      ['[', ']'],
      ['{"a":', '}'],
    ] as const) {
      const depth = 500_000
      const { status } = await node!.post(
        '/db/query',
        `[["SELECT ?", ${open.repeat(depth)}1${close.repeat(depth)}]]`,
      )
      expect(status).toBe(400)
    }
    await expectUnharmed()
  })

  test('50 MB in one parameter - more than a log entry can hold is refused', async () => {
    const leader = await suite.cluster.leader()
    await leader.execute(['CREATE TABLE huge (v)'])
    for (const node of [leader, await suite.cluster.follower()]) {
      const answer = await sent(
        node,
        '/db/execute',
        `[["INSERT INTO huge VALUES(?)", "${'x'.repeat(50 * MIB)}"]]`,
      )
      // If the leader changes meanwhile, the outcome is unknown.
      const refused =
        answer === 'broken' || answer.status === 413 || answer.text.startsWith('{"results":[],"error":')
      expect(refused, JSON.stringify(answer)).toBe(true)
      await suite.cluster.processes.ready() // on a busy machine, parsing the body can cause an election
    }
    expect(await suite.cluster.nodes[0]!.rows('SELECT count(*) FROM huge', 'level=strong')).toEqual([[0]])
    await expectUnharmed()
  })

  test('50 MB of small statements, while others are served', async () => {
    const [node, other] = suite.cluster.nodes
    await node!.execute(['CREATE TABLE IF NOT EXISTS small (v INTEGER)'])
    const statement = '"INSERT INTO small VALUES(1)"'
    const body = `[${Array.from({ length: Math.floor((50 * MIB) / (statement.length + 1)) }, () => statement).join()}]`
    let over = false
    const large = sent(node!, '/db/execute', body).finally(() => {
      over = true
    })
    let served = 0
    while (!over) {
      expect(await other!.execute(['INSERT INTO small VALUES(2)'])).toContain('rows_affected')
      served++
    }
    expect(served).toBeGreaterThan(0)
    expect(await large).toMatchObject({ status: 413 })
    expect(await node!.rows('SELECT count(*) FROM small WHERE v = 1', 'level=strong')).toEqual([[0]])
    await expectUnharmed()
  })

  test('a body beyond the limit - 413, or the connection is closed', async () => {
    const [node] = suite.cluster.nodes
    const answer = await sent(node!, '/db/query', `["SELECT '${'x'.repeat(80 * MIB)}'"]`)
    if (answer !== 'broken') expect(answer.status).toBe(413)
    await expectUnharmed()
  })

  test('many large bodies at once - each gets an answer, and memory is bounded', async () => {
    const [node] = suite.cluster.nodes
    const body = `[["SELECT length(?)", "${'x'.repeat(20 * MIB)}"]]`
    const answers = await Promise.all(
      Array.from({ length: 8 }, () => sent(node!, '/db/query?level=none', body)),
    )
    for (const answer of answers) {
      if (answer === 'broken') continue
      expect([200, 503]).toContain(answer.status)
      if (answer.status === 200) expect(answer.text).toContain(`[[${20 * MIB}]]`)
    }
    expect(answers).toContainEqual(expect.objectContaining({ status: 200 }))
    await expectUnharmed()
  })
})
