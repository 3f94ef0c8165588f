/** sqld's first HTTP API, as DBeaver's driver uses it. */
import { expect, test } from 'vitest'
import { startGateway } from './gateway.ts'
import { sharedCluster } from './shared.ts'

const cluster = await sharedCluster()

test('POST / runs its statements as one transaction, with exact values', async () => {
  const { node } = cluster.nodes[1]
  const key = await node.identity.issue({ rights: ['admin'] }, { namespace: cluster.namespace })
  const gateway = await startGateway(() => node, { requireAuth: true })
  const post = async (statements: string, token = key.text) => {
    const headers = { authorization: `Bearer ${token}` }
    const response = await fetch(gateway.url, {
      method: 'POST',
      headers,
      body: `{"statements":[${statements}]}`,
    })
    return `${response.status} ${await response.text()}`
  }
  const insert = (params: string) => `{"q":"INSERT INTO t VALUES (?, ?)","params":${params}}`
  expect(
    await post(`"CREATE TABLE t (a UNIQUE, b)",${insert('[9223372036854775807,{"base64":"AP8"}]')}`),
  ).toMatch(/^200 .*"rows_written":1/)
  expect(await post(`${insert('[1,true]')},${insert('[1,null]')}`)).toMatch(/^400 \{"error":".*UNIQUE/)
  expect(await post('"INSERT OR FAIL INTO t (a) VALUES (1), (2), (1)"')).toMatch(/^400 .*UNIQUE/)
  expect(await post('"BEGIN"')).toMatch(/^400 .*auto-commit/)
  expect(await post('"SELECT 1"', 'wrong')).toMatch(/^401 /)
  expect(await post('{"q":"SELECT *, :c AS c FROM t","params":{":c":0.5}}')).toContain(
    '200 [{"results":{"columns":["a","b","c"],"rows":[[9223372036854775807,{"base64":"AP8"},0.5]]',
  )
})
