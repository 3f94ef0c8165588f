/** An app that stores orders, and customers who keep placing them. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { onTestFinished } from 'vitest'
import { DOMAIN } from './lab.ts'

const SERVER = `export default {
  async fetch(request, { client, secrets }) {
    const id = new URL(request.url).searchParams.get('order')
    if (id) await client.database().query('INSERT INTO orders VALUES (?)', [Number(id)])
    const { rows } = id ? {} : await client.database().query('SELECT id FROM orders')
    return Response.json({ orders: rows?.map(({ id }) => id), token: secrets.TOKEN })
  },
}`

export function writeShop(project: string): void {
  mkdirSync(join(project, 'migrations'))
  writeFileSync(join(project, 'migrations/1_orders.sql'), 'CREATE TABLE orders (id INTEGER PRIMARY KEY);')
  writeFileSync(join(project, 'server.js'), SERVER)
  const settings = {
    namespace: 'shop',
    server: 'server.js',
    migrations: 'migrations',
    generatedSecrets: ['TOKEN'],
  }
  writeFileSync(join(project, 'debros.json'), JSON.stringify(settings))
}

/** Asks the app at a loopback port of the test. `directory` has the certificate. Undefined unless the status is 200. */
export function askShop(directory: string, port: number, query = '') {
  const ca = readFileSync(join(directory, 'tls.crt'))
  const options = { host: '127.0.0.1', port, ca, servername: DOMAIN, headers: { host: DOMAIN }, agent: false }
  return new Promise((resolve) => {
    request({ ...options, path: `/api${query}`, signal: AbortSignal.timeout(10_000) }, async (response) => {
      const chunks = await response.toArray().catch(() => undefined)
      resolve(
        chunks && response.statusCode === 200 ? JSON.parse(Buffer.concat(chunks).toString()) : undefined,
      )
    })
      .on('error', () => resolve(undefined))
      .end()
  })
}

/** The model: the shop has every acknowledged order, and none that was never sent. */
export function startCustomers(directory: string, ports: readonly number[]) {
  const acknowledged: number[] = []
  let [sent, isOn] = [0, false]
  let running: Promise<unknown> = Promise.resolve()
  const customers = {
    acknowledged,
    resume(): void {
      isOn = true
      const keepOrdering = async (port) => {
        for (; isOn; await sleep(200)) {
          const id = ++sent
          if (await askShop(directory, port, `?order=${id}`)) acknowledged.push(id)
        }
      }
      running = Promise.all(ports.map(keepOrdering))
    },
    async pause(): Promise<void> {
      isOn = false
      await running
    },
    /** How the shop at this port differs from the model. */
    async differences(port: number) {
      const expected = [...acknowledged]
      const { orders } = (await askShop(directory, port)) ?? {}
      return (
        orders && {
          lost: expected.filter((id) => !orders.includes(id)),
          invented: orders.filter((id) => id > sent),
        }
      )
    },
  }
  onTestFinished(customers.pause)
  return customers
}
