/** This process poses as a node. Removing its `api.info` stands for a stop, after which anyone may have the port. */
import { once } from 'node:events'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { join } from 'node:path'
import { Level } from 'level'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { connectionInit } from '../../../../src/cli/http/connection.ts'
import { Endpoint } from '../../../../src/cli/http/endpoint.ts'
import { responseText } from '../../../../src/cli/http/responses.ts'
import { fetchText } from '../../../../src/client/http/connection.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

const pem = (name: string): string =>
  readFileSync(new URL(`../../../fixtures/tls/${name}.pem`, import.meta.url), 'utf8')
const PASSWORD = `Basic ${btoa('operator:x')}`

async function localNode(scheme) {
  const directory = temporaryDirectory()
  vi.stubEnv('DATA_DIR', directory)
  const log = new Level(join(directory, 'raft'))
  await log.open()
  const seen = []
  const note = ({ headers, socket }, response) => {
    seen.push({ user: headers.authorization, from: socket.remotePort })
    response.end()
  }
  const identity = { cert: pem('server'), key: pem('server.key') }
  const server = scheme === 'https' ? https.createServer(identity, note) : http.createServer(note)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(async () => {
    vi.unstubAllEnvs()
    server.close().closeAllConnections()
    await log.close()
  })
  const host = `127.0.0.1:${server.address().port}`
  writeFileSync(join(directory, 'operator.user'), 'operator:x')
  writeFileSync(join(directory, 'control.info'), '') // on loopback, only a node with an app asks for its operator
  const file = join(directory, 'api.info')
  return { host, seen, start: () => writeFileSync(file, `${process.pid} ${host}`), stop: () => rmSync(file) }
}

const senders = {
  'the shell'(scheme, host) {
    const endpoint = new Endpoint({
      scheme,
      hosts: [host],
      prefix: '/',
      tls: { insecure: true },
      timeoutMs: 0,
    })
    onTestFinished(() => endpoint.close())
    return async () => await responseText(await endpoint.call({ method: 'POST', path: 'x', body: '{}' }))
  },
  'a cluster command'(scheme, host) {
    const { fetch } = connectionInit({ insecure: scheme === 'https' }, {})
    return () => fetchText(fetch, `${scheme}://${host}/x`, { method: 'POST', body: '{}' })
  },
}

const cases = Object.keys(senders).flatMap((sender) => ['http', 'https'].map((scheme) => [sender, scheme]))

describe.each(cases)("the operator's password, from %s over %s", (sender, scheme) => {
  test('is not sent if the node stops while it connects', async () => {
    const node = await localNode(scheme)
    const send = senders[sender](scheme, node.host)
    node.start()
    const sending = send()
    node.stop()
    await expect(sending).rejects.toMatchObject({ outcome: 'not-applied' })
    expect(node.seen).toEqual([])
  })

  test('is not sent on a connection from before the node started', async () => {
    const node = await localNode(scheme)
    const send = senders[sender](scheme, node.host)
    await send()
    await new Promise(setImmediate) // the connection returns to its pool
    node.start()
    await send()
    expect(node.seen.map(({ user }) => user)).toEqual([undefined, PASSWORD])
    expect(node.seen[1].from).not.toBe(node.seen[0].from)
  })
})
