/**
 * Writes the table of settings into the Helm chart's schema, so that Helm rejects a mistake before it stops a pod.
 *
 *   node scripts/chart-schema.ts           writes the file; run "npm run format" afterwards
 *   node scripts/chart-schema.ts --check   writes nothing; fails if it is out of date
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import { SETTING_PATHS, type SettingPath, settingAt } from '../src/node/config/index.ts'

function schemaOf(path: SettingPath): object {
  const { schema, kind } = settingAt(path)
  if (kind === 'text') {
    // JSON Schema cannot express a transformation, so these are recognized by what they parse.
    if (schema.safeParse('1g').data === 2 ** 30) return { $ref: '#/definitions/size' }
    if (schema.safeParse('1h').data === 3_600_000) return { $ref: '#/definitions/duration' }
    return { $ref: '#/definitions/text' }
  }
  const { $schema: _, ...json } = z.toJSONSchema(schema, { io: 'input' })
  if (json.maximum === Number.MAX_SAFE_INTEGER) delete json.maximum
  return json
}

const file = new URL('../packaging/helm/debros/values.schema.json', import.meta.url)
const current = JSON.parse(readFileSync(file, 'utf8'))
const wanted = structuredClone(current)
const sections: Record<string, { properties: object }> = wanted.properties.config.properties
for (const [name, section] of Object.entries(sections)) {
  const paths = SETTING_PATHS.filter((path) => path.startsWith(`${name}.`) && !settingAt(path).unsupported)
  section.properties = Object.fromEntries(paths.map((path) => [path.slice(name.length + 1), schemaOf(path)]))
}

// On one line, so that the formatter keeps short objects on one.
if (!process.argv.includes('--check')) writeFileSync(file, JSON.stringify(wanted))
else if (!isDeepStrictEqual(current, wanted)) {
  console.error('out of date: values.schema.json\nrun: node scripts/chart-schema.ts && npm run format')
  process.exitCode = 1
}
