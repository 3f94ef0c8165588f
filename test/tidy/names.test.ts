/** A search for an exported name finds one declaration. */
import { expect, test } from 'vitest'
import { type SourceFile, sourceFiles } from './sources.ts'

const DECLARATION = /^export (?:abstract |async )?(?:const|let|class|function\*?|interface|type) ([\w$]+)/gm

/** The library's entry point adapts inner names for applications, and the console's page is a program of its own. */
const EXEMPT = /^src\/(?:index\.ts|wire\/generated\/|server\/console\/page\/)/

function exportedTwice(files: readonly SourceFile[]): string[] {
  const declared = files.flatMap(({ path, text }) =>
    [...new Set([...text.matchAll(DECLARATION)].map(([, name]) => name))].map((name) => ({ name, path })),
  )
  return [...Map.groupBy(declared, ({ name }) => name)]
    .filter(([, found]) => found.length > 1)
    .map(([name, found]) => `${name}: ${found.map(({ path }) => path).join(', ')}`)
}

test('names - no exported name means two things', () => {
  expect(exportedTwice(sourceFiles().filter(({ path }) => !EXEMPT.test(path)))).toEqual([
    // Both are released, by `debros` and by `debros/client`.
    'StatementInput: src/api/database.ts, src/client/http/database-client.ts',
    // The alternatives behind `#platform`.
    'platform: src/client/platform/browser.ts, src/client/platform/edge.ts, src/client/platform/node.ts',
  ])
})

test('names - a second declaration is found, but a re-export is none', () => {
  const files = [
    { path: 'a.ts', text: 'export class Session {}\nexport const Row = 1\nexport type Row = number' },
    { path: 'b.ts', text: "export interface Session {}\nexport { Row } from './a.ts'" },
  ]
  expect(exportedTwice(files)).toEqual(['Session: a.ts, b.ts'])
})
