/** Apps on Drizzle and Prisma move from PostgreSQL by the steps of docs/moving.md, and then give the same answers. */
import { chmodSync, cpSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import pg from 'pg'
import { beforeAll, describe, expect, test } from 'vitest'
import { HAS_POSTGRES, startPostgres } from '../../../bench/pages/postgres.ts'
import { need } from '../../needs.ts'
import { ROOT, samplesOf } from '../../samples/pages.ts'
import { Project, sample, startCluster, TIMEOUT_MS } from './harness.ts'

const STEPS = samplesOf('docs/moving.md').filter(({ mark }) => mark.includes('the test of moving'))

describe('moving an app', { tags: 'release', timeout: TIMEOUT_MS }, () => {
  let [project, cluster, server] = []

  beforeAll(async () => {
    const stack = new AsyncDisposableStack()
    project = stack.adopt(await Project.install(), (one) => one.remove())
    cluster = stack.adopt(await startCluster(), (one) => one.close())
    if (HAS_POSTGRES) server = (await startPostgres(project.directory, stack, { hasStandby: false })).url
    const program = join(project.directory, 'node_modules/.bin/debros')
    writeFileSync(program, `#!/bin/sh\nexec "${process.execPath}" "${ROOT}/dist/cli/main.js" "$@"\n`)
    chmodSync(program, 0o755)
    return () => stack.disposeAsync()
  }, TIMEOUT_MS)

  async function query(url, sql) {
    const client = new pg.Client(url)
    await client.connect()
    await client.query(sql).finally(() => client.end())
  }

  /** Two copies of the app: one stays on PostgreSQL, and the other moves. */
  async function twins(orm, namespace) {
    need(HAS_POSTGRES, 'the package postgresql')
    const [node] = cluster.nodes
    const session = await (await fetch(`${node.url}/console/api/session`, { method: 'POST' })).json()
    await query(server, `CREATE DATABASE ${namespace}`)
    const env = {
      PATH: [join(project.directory, 'node_modules/.bin'), dirname(process.execPath), process.env.PATH].join(
        ':',
      ),
      POSTGRES_URL: server.replace(/postgres$/, namespace),
      TURSO_DATABASE_URL: session.places.gateway.replace(/\/$/, ''),
      // Generating needs no schema engine, but Prisma downloads one unless it is given a program.
      PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
    }
    const copy = (name) => {
      const folder = join(project.directory, 'moving', `${namespace}-${name}`)
      const schema = join(folder, orm === 'prisma' ? 'prisma/schema.prisma' : 'schema.ts')
      const sh = (script) => {
        const addressed = script
          .replaceAll('npx prisma migrate dev', 'node migrate-dev.ts')
          .replaceAll('--namespace shop', `--namespace ${namespace}`)
          .replaceAll(/^debros import.*/gm, `$& --api ${node.url}`)
          .replaceAll(/^debros (?:migrate|key).*/gm, `$& --peers ${node.clientAddress}`)
        return project.run(['sh', '-ec', `cd "${folder}"\n${addressed}`], env)
      }
      const edit = (change) => writeFileSync(schema, change(readFileSync(schema, 'utf8')))
      const rewrite = (kind) => {
        cpSync(join(folder, kind), folder, { recursive: true })
        mkdirSync(dirname(schema), { recursive: true })
        if (orm === 'prisma') renameSync(join(folder, 'schema.prisma'), schema)
      }
      mkdirSync(folder)
      writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
      return { folder, sh, edit, rewrite }
    }
    const [stays, moves] = [copy('stays'), copy('moves')]
    cpSync(join(project.directory, 'moving', orm), stays.folder, { recursive: true })
    stays.rewrite('postgres')
    env.TURSO_AUTH_TOKEN = (await stays.sh('debros key issue --rights read,write --namespace shop')).trim()
    const expectSame = async (part) => {
      const expected = await stays.sh(`node app.ts ${part}`)
      expect(await moves.sh(`node app.ts ${part}`)).toBe(expected)
      return expected
    }
    const fork = async () => {
      await stays.sh('node app.ts seed')
      cpSync(stays.folder, moves.folder, { recursive: true })
      await expect(moves.sh('debros import "$POSTGRES_URL" --namespace shop')).rejects.toThrow(
        /1\. .*2\. .*--plain/s,
      )
      moves.rewrite('sqlite')
      await expect(moves.sh('debros import "$POSTGRES_URL" --namespace shop')).rejects.toThrow(
        'are for PostgreSQL',
      )
    }
    return { stays, moves, env, fork, expectSame }
  }

  test('Drizzle', async () => {
    const [anew, plan, load, change] = STEPS.slice(0, 4).map(({ text }) => text)
    const { stays, moves, fork, expectSame } = await twins('drizzle', 'on_drizzle')
    await stays.sh('drizzle-kit generate; drizzle-kit migrate')
    await fork()
    await moves.sh(anew)
    await expect(moves.sh(plan)).rejects.toThrow(
      /allow rounding:\n {2}users.balance.*\n\n.*allow lost-fractions:\n {2}users.joined_at: 1 value has[^\n]*\n\nYou can/,
    )
    expect(await moves.sh(`echo '{"type": "module"}' > package.json; cd sqlite; rm *\n${load}`)).toMatch(
      /valid_until .* unixepoch .*recorded as applied/s,
    )
    expect(await expectSame('use')).toMatch(
      /valid: \[\{"id":3,[^{]*\n.*next id: \[\{"id":5.*duplicate: "rejected"/s,
    )

    for (const { edit } of [stays, moves])
      edit((text) =>
        text.replace("'member']", "'member', 'guest']").replace('// later columns', 'nickname: t.text(),'),
      )
    await stays.sh('drizzle-kit generate; drizzle-kit migrate')
    await moves.sh(change)
    expect(await expectSame('later')).toContain('"role":"guest"')
    // An app that migrates as it starts finds nothing to do.
    await moves.sh(`node -e "import { db } from './db.ts'; import { migrate } from 'drizzle-orm/libsql/migrator'
      await migrate(db, { migrationsFolder: 'drizzle' })"`)
  })

  test.each(['iso8601', 'unixepoch-ms'])('Prisma, with %s', async (format) => {
    const [anew, plan, load, change] = STEPS.slice(4).map(({ text }) => text)
    const { stays, moves, env, fork, expectSame } = await twins('prisma', `on_prisma_${format.slice(0, 3)}`)
    const migrate = async (name) => {
      await query(env.POSTGRES_URL, await stays.sh(`npx prisma migrate dev --name ${name}`))
      await stays.sh('npx prisma generate')
    }
    await migrate('first')
    await query(
      env.POSTGRES_URL,
      `CREATE TABLE _prisma_migrations AS SELECT '20260101000000_first' AS migration_name, 'a' AS checksum,
        now() AS finished_at, NULL::timestamptz AS rolled_back_at`,
    )
    await fork()
    writeFileSync(join(moves.folder, 'raw-code.ts'), sample('raw-code.ts'))
    await moves.sh(anew)
    await expect(moves.sh(plan)).rejects.toThrow(
      /00\.000\+00:00.*--as unixepoch-ms.*allow rounding:\n {2}User.balance[^\n]*\n\nYou/s,
    )
    if (format !== 'iso8601') env.TIMESTAMP_FORMAT = format
    await moves.sh(format === 'iso8601' ? load : `${load.trim()} --as ${format}`)
    expect(await expectSame('use')).toMatch(
      /equals: \[\{"id":2.*booked twice: "P2002"\nupsert: \{"id":2.*orphan: "P2003"/s,
    )

    for (const { edit } of [stays, moves])
      edit((text) =>
        text
          .replace('  MEMBER\n', '  MEMBER\n  GUEST\n')
          .replace(
            '// later columns',
            `nickname String @default("")\n  labels Json @default("[]")\n  ${format === 'iso8601' ? 'since DateTime @default("1900-01-01T00:00:00Z")' : ''}`,
          ),
      )
    await migrate('change')
    await moves.sh(change)
    expect(await expectSame('later')).toContain('"role":"GUEST"')
  })
})
