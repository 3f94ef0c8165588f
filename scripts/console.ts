/**
 * Bundles the console's page into one file, and the optional highlighter into a second. src/server/console-page.ts
 * serves them.
 */
import { hash } from 'node:crypto'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { transform } from 'esbuild'
import { rolldown } from 'rolldown'

const root = fileURLToPath(new URL('..', import.meta.url))
const page = join(root, 'src/console')

export async function writeConsole(directory: string): Promise<void> {
  const { html, highlighter } = await buildConsole()
  writeFileSync(join(directory, 'console.html'), html)
  writeFileSync(join(directory, 'console-highlighter.js'), highlighter)
}

export async function buildConsole(): Promise<{ readonly html: string; readonly highlighter: string }> {
  const highlighter = await buildScript('highlighter.ts', 'iife')
  const code = await buildScript('main.tsx', 'esm', {
    HIGHLIGHTER_HASH: JSON.stringify(`sha256-${hash('sha256', highlighter, 'base64')}`),
  })
  const style = await buildStyle()
  // A text in the script must not end it.
  const script = code.replace(/<\/(?=script)/gi, '<\\/')
  const html = readFileSync(join(page, 'index.html'), 'utf8')
    .replace('<style></style>', () => `<style>${style}</style>`)
    .replace('<script type="module"></script>', () => `<script type="module">${script}</script>`)
  return { html, highlighter }
}

/** Joins all style sheets. Those of single features come last, so that they override style.css. */
async function buildStyle(): Promise<string> {
  const names = readdirSync(page).filter((name) => name.endsWith('.css'))
  const own = [...new Set(['style.css', ...names.sort()])].map((name) => join(page, name))
  const files = [join(root, 'node_modules/uplot/dist/uPlot.min.css'), ...own]
  const text = files.map((file) => readFileSync(file, 'utf8')).join('\n')
  return (await transform(text, { loader: 'css', minifyWhitespace: true })).code
}

async function buildScript(
  entry: string,
  format: 'esm' | 'iife',
  define: Record<string, string> = {},
): Promise<string> {
  const bundle = await rolldown({
    input: join(page, entry),
    platform: 'browser',
    tsconfig: join(page, 'tsconfig.json'),
    transform: { define },
    // Otherwise an import of Node's modules only warns here, and the page fails in the browser.
    onLog: (level, log, report) => report(log.code === 'UNRESOLVED_IMPORT' ? 'error' : level, log),
  })
  const { output } = await bundle.generate({ format, minify: true })
  await bundle.close()
  const [{ code }, ...others] = output
  if (others.length > 0) throw new Error(`${entry} is more than one file`)
  return code
}
