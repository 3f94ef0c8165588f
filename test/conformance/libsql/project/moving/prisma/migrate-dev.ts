/**
 * Writes the migration that `prisma migrate dev --name NAME` would. That command needs a native program, which Prisma
 * downloads from its own servers, so this runs the same engine as WebAssembly.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { PrismaLibSql } from '@prisma/adapter-libsql'
import { PrismaPg } from '@prisma/adapter-pg'
import { bindMigrationAwareSqlAdapterFactory } from '@prisma/driver-adapter-utils'
import * as glue from '@prisma/schema-engine-wasm/schema_engine_bg'

const wasm = readFileSync(new URL('schema_engine_bg.wasm', import.meta.resolve('@prisma/schema-engine-wasm')))
const { instance } = await WebAssembly.instantiate(wasm, { './schema_engine_bg.js': glue })
glue.__wbg_set_wasm(instance.exports)
instance.exports.__wbindgen_start?.()

const schema = readFileSync('prisma/schema.prisma', 'utf8')
const [, provider] = /provider = "(sqlite|postgresql)"/.exec(schema)
const adapter =
  provider === 'sqlite'
    ? new PrismaLibSql({ url: ':memory:' })
    : new PrismaPg({ connectionString: process.env.POSTGRES_URL })
const engine = await glue.SchemaEngine.new(
  { datamodels: [['schema.prisma', schema]] },
  () => {},
  bindMigrationAwareSqlAdapterFactory(adapter),
)
const stateOf = (content) => ({ tag: 'schemaDatamodel', files: [{ path: 'schema.prisma', content }] })
const last = 'prisma/migrations/.schema'
const from = existsSync(last) ? stateOf(readFileSync(last, 'utf8')) : { tag: 'empty' }
const filters = { externalTables: [], externalEnums: [] }
const { stdout } = await engine.diff({ from, to: stateOf(schema), script: true, exitCode: null, filters })

mkdirSync('prisma/migrations', { recursive: true })
const folder = `prisma/migrations/2026010100000${readdirSync('prisma/migrations').length}_${process.argv.at(-1)}`
mkdirSync(folder)
writeFileSync(`${folder}/migration.sql`, stdout)
writeFileSync('prisma/migrations/migration_lock.toml', `provider = "${provider}"\n`)
writeFileSync(last, schema)
process.stdout.write(stdout, () => process.exit())
