/** Builds anchat/dist: the terminal program and the web page. `debros/client` is not bundled into the program. */
import { createHash } from 'node:crypto'
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { build } from 'rolldown'

const path = (name: string): string => fileURLToPath(new URL(`../${name}`, import.meta.url))

rmSync(path('dist/web'), { recursive: true, force: true })
mkdirSync(path('dist/web'), { recursive: true })
await build({
  input: path('src/terminal/main.ts'),
  platform: 'node',
  external: [/^debros\//],
  output: { dir: path('dist'), format: 'esm', entryFileNames: 'anchat.js' },
  logLevel: 'warn',
})
await build({
  input: path('src/web/main.ts'),
  platform: 'browser',
  // Its paths lead to the sources of debros, but only the built package has the worker for copies on the device.
  tsconfig: false,
  output: { dir: path('dist/web'), format: 'esm', minify: true },
  logLevel: 'warn',
})
for (const file of ['index.html', 'style.css'])
  copyFileSync(path(`src/web/${file}`), path(`dist/web/${file}`))

// Browsers keep the files anew when the service worker's text changes.
const files = readdirSync(path('dist/web'))
const digest = createHash('sha256')
for (const file of files) digest.update(readFileSync(path(`dist/web/${file}`)))
const head = `// ${digest.digest('hex')}\nconst FILES = ${JSON.stringify(['.', ...files])}\n`
writeFileSync(path('dist/web/offline.js'), head + readFileSync(path('src/web/offline.js'), 'utf8'))
