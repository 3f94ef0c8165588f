/** A server cannot call the data services without a principal: it would not compile. */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { ROOT } from '../../../samples/pages.ts'

/** Each call up to its options. */
const CALLS = [
  ...['execute', 'query', 'request', 'parse'].map((name) => `database.${name}([], `),
  ...['load', 'examine', 'boot'].map((name) => `database.${name}(any, `),
  ...['changes', 'live', 'writeFromDevice'].map((name) => `database.${name}(any, `),
  ...['get', 'exists', 'delete', 'compareAndSwap', 'watch', 'batch'].map((name) => `storage.${name}(any, `),
  ...['database.parts', 'storage.put', 'storage.changed'].map((name) => `${name}(any, any, `),
  ...['database.backup(', 'storage.list(', 'queuedWrites.flush('],
  ...['pubsub.publish(any, any, ', 'pubsub.subscribe(any, ', 'pubsub.history(any, ', 'pubsub.topics('],
  'queuedWrites.enqueue([], ',
]

const PROGRAM = `import type { Principal } from '${ROOT}/src/api/access/index.ts'
import type { NodeServices } from '${ROOT}/src/api/index.ts'
export function serve(node: NodeServices, principal: Principal, any: never): void {
${CALLS.map(
  (call) => `  node.${call}{ principal })
  // @ts-expect-error The call names no principal.
  node.${call}{ namespace: 'n' })
  // @ts-expect-error The call names no principal.
  node.${call})`,
).join('\n')}
}
`

test('types - a call of a service without a principal does not compile', async () => {
  const project = mkdtempSync(join(tmpdir(), 'debros-types-'))
  onTestFinished(() => rmSync(project, { recursive: true }))
  writeFileSync(join(project, 'server.mts'), PROGRAM)
  const compilerOptions = {
    noEmit: true,
    rewriteRelativeImportExtensions: false,
    rootDir: '/',
    typeRoots: [join(ROOT, 'node_modules/@types')],
  }
  const config = { extends: join(ROOT, 'tsconfig.json'), compilerOptions, include: ['server.mts'] }
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify(config))
  const compiled = promisify(execFile)(join(ROOT, 'node_modules/.bin/tsc'), ['-p', project])
  await expect(compiled.catch(({ stdout }) => stdout)).resolves.toMatchObject({ stdout: '' })
}, 120_000)
