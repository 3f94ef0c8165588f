/** Every block of code in the documents is checked in some way, or says why not. */
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { transformSync } from 'esbuild'
import { expect, test } from 'vitest'
import { ClusterFile } from '../../src/cli/machines/cluster-file.ts'
import { resolveConfig } from '../../src/node/config/resolve.ts'
import { documentPages } from '../tidy/sources.ts'
import { type Sample, samplesOf } from './pages.ts'

const CHECKS: Readonly<Record<string, (sample: Sample) => void>> = {
  // Drawings, and lists of files.
  '': () => {},
  mermaid: ({ text }) => expect(text).toMatch(/^(flowchart|graph|sequenceDiagram)\b/),
  json: ({ text }) => void JSON.parse(text),
  yaml({ text }) {
    if (!text.startsWith('hosts:'))
      return void resolveConfig({ flags: {}, env: {}, file: { name: 'sample', text } })
    using directory = mkdtempDisposableSync(join(tmpdir(), 'debros-sample-'))
    writeFileSync(join(directory.path, 'cluster.yaml'), text)
    expect(new ClusterFile(join(directory.path, 'cluster.yaml')).spec.hosts).not.toEqual([])
  },
  // test/conformance/gateway/proxies.test.ts uses it.
  nginx: ({ text }) => expect(text).toContain('proxy_pass http://127.0.0.1:6001/'),
  // test/conformance/libsql runs them.
  python: () => {},
  go: () => {},
  // test/cluster/recipes.test.ts runs them.
  sql: ({ page }) => expect(page).toBe('docs/recipes.md'),
  // Parts of React apps.
  tsx: ({ text }) => void transformSync(text, { loader: 'tsx' }),
  // run.test.ts runs them.
  sh: ({ text }) => expect(text).not.toContain('…'),
  ts: ({ text }) => expect(text).not.toContain('…'),
}

test.each(documentPages)('samples - all blocks of %s are known', (page) => {
  for (const sample of samplesOf(page)) {
    const where = `${page}:${sample.line}`
    const check = CHECKS[sample.language]
    expect(check, `${where}: nobody checks "${sample.language}"`).toBeDefined()
    if (sample.mark === '') expect(() => check!(sample), where).not.toThrow()
    else expect(sample.mark, where).toMatch(/^(nodes$|not run: \w+ \w+)/)
  }
})
