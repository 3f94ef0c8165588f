/** A project of a user, with debros installed. */
import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { programOf, ROOT, testsOf } from './pages.ts'

export const COMPILER_OPTIONS = {
  ...{ strict: true, noEmit: true, skipLibCheck: true },
  ...{ target: 'esnext', module: 'nodenext', types: ['node'] },
}

/** What wallets add to web pages. */
const WALLET = `declare const ethereum: {
  request(call: { method: string; params?: readonly string[] }): Promise<any>
}
`

export function newProject(): string {
  const project = mkdtempSync(join(tmpdir(), 'debros-samples-'))
  mkdirSync(join(project, 'node_modules/@types'), { recursive: true })
  symlinkSync(ROOT, join(project, 'node_modules/debros'))
  for (const name of ['@types/node', 'drizzle-orm', 'it-pipe', 'vitest'])
    symlinkSync(join(ROOT, 'node_modules', name), join(project, 'node_modules', name))
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }')
  return project
}

/** Writes the TypeScript samples of the pages, and returns the names of the files. */
export function writePrograms(directory: string, pages: readonly string[]): readonly string[] {
  writeFileSync(join(directory, 'wallet.d.ts'), WALLET)
  return pages.flatMap((page) => {
    const name = page.replaceAll('/', '-').replace('.md', '')
    const program = programOf(page)
    const files = [
      ...(program === undefined ? [] : [[`${name}.ts`, program.text]]),
      ...testsOf(page).map((text, i) => [`${name}-${i + 1}.test.ts`, text]),
    ]
    return files.map(([file = '', text = '']) => {
      writeFileSync(join(directory, file), text)
      return file
    })
  })
}
