/** The user manual names every value that the package exports. */
import { expect, test } from 'vitest'
import { documentPages, documentText } from './sources.ts'

const MANUAL = documentPages
  .filter((path) => path === 'README.md' || /^docs\/(?!internals\/)/.test(path))
  .map(documentText)
  .join('\n')
const WORDS = new Set(MANUAL.split(/\W+/))

const ENTRY_POINTS = Object.values(JSON.parse(documentText('package.json')).exports).flatMap(
  (target) => target.default?.replace(/^\.\/dist\/(.*)\.js$/, 'src/$1.ts') ?? [],
)

/** Reads the text, because importing the whole library takes seconds. `export *` yields `*`, which the test rejects. */
function exportedValues(text: string): string[] {
  const listed = [...text.matchAll(/^export \{([^}]*)\}/gm)].flatMap(([, names]) => names.split(','))
  const declared = text.matchAll(/^export (?:async )?(?:(?:function|const|class) (\w+)|(\*))/gm)
  return [...listed, ...Array.from(declared, ([, name, star]) => name ?? star)]
    .map((entry) => entry.trim())
    .filter((entry) => entry !== '' && !entry.startsWith('type '))
    .map((entry) => entry.split(' as ').at(-1))
}

test.each(ENTRY_POINTS)('exports - the manual names every value of %s', (path) => {
  const names = exportedValues(documentText(path))
  expect(names).not.toEqual([])
  expect(names.filter((name) => !WORDS.has(name))).toEqual([])
})
