/** All machines are reset to a snapshot, and boot by themselves. Needs `make binary`. */
import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { expect, test } from 'vitest'
import { fakeS3 } from '../unit/backup/stores/fake-s3.ts'
import { standIn } from '../unit/backup/stores/stand-in.ts'
import { DOMAIN, startLab } from './lab.ts'
import { startCustomers, writeShop } from './shop.ts'

test('cluster up - writes that reset disks have lost are reported, and can be restored', {
  timeout: 900_000,
}, async () => {
  const bucket = await fakeS3()
  const messages: string[] = []
  const webhook = await standIn(({ body }) => void messages.push(`${body}`) ?? {})
  const { machines, project, directory, debros, laptop } = await startLab(3, [bucket.port, webhook.port])
  const up = (flags = '', env = {}) => debros(`cluster up --yes ${flags}`.trim(), env)
  const whileOff = async (change) => {
    for (const machine of machines) await machine.powerOff()
    for (const machine of machines) change(machine.path('opt/debros/data'), machine.path('snapshot'))
    for (const machine of machines) await machine.powerOn()
  }
  const ports = await Promise.all(machines.map(({ address }) => laptop.dial(address, 443)))
  const customers = startCustomers(directory, ports)
  const takeOrders = async () => {
    const count = customers.acknowledged.length
    customers.resume()
    await expect.poll(() => customers.acknowledged.length, { timeout: 120_000 }).toBeGreaterThan(count + 10)
    await customers.pause()
  }

  const hosts = machines.map(({ ssh }) => ssh).join(' ')
  expect(
    await up(`--new ${hosts} --app shop=${DOMAIN} --backup s3://b/shop?endpoint=${bucket.url}`, {
      DEBROS_BACKUP_ACCESS_KEY_ID: 'id',
      DEBROS_BACKUP_SECRET_ACCESS_KEY: 'secret',
      DEBROS_ALERT_URL: webhook.url,
    }),
  ).toMatch(/^exit 0/)
  writeShop(project)
  expect(await debros('deploy')).toMatch(/^exit 0/)
  await whileOff((data, snapshot) => execFileSync('cp', ['-a', data, snapshot]))
  await takeOrders()
  expect(await up()).toMatch(/^exit 0.*the bucket has the latest writes/s)

  await whileOff((data, snapshot) => {
    rmSync(data, { recursive: true })
    execFileSync('cp', ['-a', snapshot, data])
  })
  const refused = await up()
  expect(refused).toMatch(/^exit 1.*gone back to older data.*--ignore-archive/s)
  expect(await up('--dry-run')).toMatch(/^exit 1.*gone back to older data/s)
  expect(await debros('cluster status')).toMatch(/^exit 1.*gone back to older data/s)
  expect((await customers.differences(ports[0])).lost).toEqual(customers.acknowledged)
  await expect.poll(() => messages.at(-1), { timeout: 120_000 }).toMatch(/ALERT.*gone back to older data/s)

  const [, beside, inPlace] = /debros (.* --as NAME-lost)\n {2}debros (.* --replace)/.exec(refused)
  expect(await debros(beside.replaceAll('NAME', 'shop'))).toMatch(/^exit 0.*Restored shop-lost/s)
  expect(await debros(inPlace)).toMatch(/^exit 0/)
  await expect.poll(() => customers.differences(ports[1])).toEqual({ lost: [], invented: [] })
  expect(await up('--ignore-archive')).toMatch(/^exit 0.*Gave up timeline 1/s)
  await takeOrders()
  expect(await up()).toMatch(/^exit 0/)
  expect(await customers.differences(ports[2])).toEqual({ lost: [], invented: [] })
})
