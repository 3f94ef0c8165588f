/**
 * Finds an app's own SQL that uses CURRENT_TIMESTAMP. SQLite accepts it too, but gives a text of one form, so a
 * comparison with a time of another is wrong without an error: an expired session would be valid again.
 */
import { globSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { Obstacle, PostgresPlan } from '../../import/postgres/index.ts'

const CODE = '**/*.{js,mjs,cjs,jsx,ts,mts,cts,tsx,svelte,astro,vue,py,rb,go,php}'
const NOT_OWN = /^(?:node_modules|dist|build|generated|vendor|venv|migrations?|migrate)$/
const SAME_FORM = /^datetime(?:-us)?$/

export function clockUses(folder: string, { tables }: PostgresPlan): Obstacle[] {
  const forms = tables.flatMap(({ columns }) =>
    columns.flatMap(({ base, mapping: { form } }) => (base.startsWith('timestamp') && form) || []),
  )
  const others = [...new Set(forms)].filter((form) => !SAME_FORM.test(form))
  if (others.length === 0) return []
  const message = `the imported times have the form ${others.join(' or ')}`
  const files = globSync(CODE, {
    cwd: folder,
    withFileTypes: true,
    exclude: ({ name }) => NOT_OWN.test(name),
  })
  return files
    .filter((file) => file.isFile())
    .map(({ parentPath, name }) => relative('.', join(parentPath, name)))
    .sort()
    .flatMap((path) =>
      readFileSync(path, 'utf8')
        .split('\n')
        .flatMap((line, at): Obstacle[] =>
          /\bcurrent_timestamp\b/i.test(line)
            ? [{ check: 'current-timestamp', subject: `${path}:${at + 1}`, message }]
            : [],
        ),
    )
}
