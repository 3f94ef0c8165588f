import { readFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { ChangeCaptureTls } from '../../../../src/feeds/cdc/change-capture-config.ts'
import { openChangeEndpoint } from '../../../../src/feeds/cdc/change-endpoint.ts'

const file = (name: string): string =>
  fileURLToPath(new URL(`../../../fixtures/tls/${name}`, import.meta.url))

/** Accepts batches from clients with a certificate of its authority. */
const server = createServer(
  {
    cert: readFileSync(file('server.pem')),
    key: readFileSync(file('server.key.pem')),
    ca: readFileSync(file('ca.pem')),
    requestCert: true,
    rejectUnauthorized: true,
  },
  (request, response) => {
    request.resume()
    request.on('end', () => response.end())
  },
)

beforeAll(() => new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve)))
afterAll(() => new Promise((resolve) => server.close(resolve)))

const CLIENT = { certFile: file('client.pem'), keyFile: file('client.key.pem') }

async function send(tls: ChangeCaptureTls): Promise<void> {
  const { port } = server.address() as AddressInfo
  const endpoint = await openChangeEndpoint({ endpoint: `https://127.0.0.1:${port}/`, tls })
  try {
    await endpoint.send(Buffer.from('{}'), new AbortController().signal)
  } finally {
    endpoint.close()
  }
}

describe('change endpoint over TLS', () => {
  test('change endpoint - both sides prove their identity', async () => {
    await send({ ...CLIENT, caFile: file('ca.pem') })
    await send({ ...CLIENT, insecureSkipVerify: true })
  })

  test.each<[string, ChangeCaptureTls, string]>([
    ['an authority nobody knows', CLIENT, 'SELF_SIGNED_CERT_IN_CHAIN'],
    ['another authority', { ...CLIENT, caFile: file('stranger.pem') }, 'SELF_SIGNED_CERT_IN_CHAIN'],
    [
      'another name',
      { ...CLIENT, caFile: file('ca.pem'), serverName: 'elsewhere.example.org' },
      'ERR_TLS_CERT_ALTNAME_INVALID',
    ],
    ['no certificate of ours', { caFile: file('ca.pem') }, 'ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED'],
    [
      'one that is not known there',
      { caFile: file('ca.pem'), certFile: file('stranger.pem'), keyFile: file('stranger.key.pem') },
      'ECONNRESET',
    ],
  ])('change endpoint - nothing is sent with %s', async (_, tls, code) => {
    await expect(send(tls)).rejects.toMatchObject({ code })
  })
})
