/** `debros foreign-keys`, and the findings that lead to it. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { diagnose } from '../../src/cluster/doctor/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

test('foreign-keys - doctor warns, the command reports violations, and then every client cascades', {
  tags: 'ci',
}, async () => {
  await using cluster = await startCluster({ nodes: 1 })
  await using client = cluster.client({ namespace: 'app' })
  const { node } = cluster.nodes[0]
  const debros = (...args) =>
    debrosWith('', [...args, '--namespace', 'app'], { BOOTSTRAP_PEERS: node.multiaddrs.join() })
  const findings = async () =>
    diagnose(await node.cluster.checkups()).flatMap(({ kind, next }) => (kind === 'foreign-keys' ? next : []))
  const [folder, database, command] = [
    temporaryDirectory(),
    client.database(),
    'debros foreign-keys on --namespace app',
  ]
  writeFileSync(
    join(folder, '1.sql'),
    `CREATE TABLE albums (id INTEGER PRIMARY KEY);
    CREATE TABLE photos (id INTEGER PRIMARY KEY, album REFERENCES albums ON DELETE CASCADE);`,
  )
  expect(await debros('foreign-keys', 'off')).toMatchObject({ code: 0 })
  expect(await debros('migrate', folder)).toMatchObject({ code: 0 })
  await database.query('INSERT INTO photos VALUES (1, 7)')
  await expect.poll(findings).toEqual([command, 'debros foreign-keys check --namespace app'])

  const refused = await debros('foreign-keys', 'on')
  expect(refused).toMatchObject({
    code: 3,
    out: expect.stringMatching(/1 row without a parent in albums.*not enforced/s),
  })
  await database.query('INSERT INTO albums VALUES (7)')
  const done = await debros('foreign-keys', 'on', '--json')
  expect(JSON.parse(done.out)).toEqual({ namespace: 'app', enforced: true, violations: [] })
  await expect.poll(findings).toEqual([])
  await database.query('PRAGMA foreign_keys = ON')
  await expect(database.query('PRAGMA foreign_keys = OFF')).rejects.toThrow('debros foreign-keys off')

  const local = await client.replica({ tables: ['albums', 'photos'], owner: 'ann', inMemory: true })
  await local.write('DELETE FROM albums')
  expect((await local.query('SELECT * FROM photos')).rows).toEqual([])
  await expect.poll(async () => (await database.query('SELECT * FROM photos')).rows).toEqual([])
})
