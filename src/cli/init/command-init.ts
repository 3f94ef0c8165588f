/** `debros init`: writes a new project, or sets up an existing one. */
import { existsSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { DebrosError, errorMessage } from '../../base/index.ts'
import type { CommandContext } from '../command-context.ts'
import { commandLine } from '../dev/dev-plan.ts'
import { projectFiles } from './project-files.ts'
import { ownTarball, readTarball } from './tarball.ts'

const HELP = `
Examples:
  $ debros init           in an existing project
  $ debros init board
  $ cd board && npm install && npm run dev
`

export function addInitCommand({ program, io }: CommandContext): void {
  program
    .command('init')
    .summary('set up a project for deployment, or create one')
    .description(
      'Writes a debros.json for the project in this folder: SvelteKit, Next.js, Nuxt, Astro, React Router, Angular or a Node server. With a directory, creates a team task board that works offline, with Vite, React, Drizzle and Better Auth.',
    )
    .argument('[dir]', 'a new or empty directory')
    .option('--package <file>', 'the tarball of debros that the app uses (default: this installation)')
    .addHelpText('after', HELP)
    .action(async (dir: string | undefined, options: { readonly package?: string }) => {
      if (dir === undefined) {
        if (options.package !== undefined)
          throw new DebrosError('INPUT_INVALID', '--package is for a new project; name its directory')
        const { initExistingProject } = await import('./existing-project.ts')
        return io.out(await initExistingProject(process.cwd()))
      }
      const isEmpty = (): boolean => readdirSync(dir).every((name) => name === '.git')
      if (dir === '' || (existsSync(dir) && !(statSync(dir).isDirectory() && isEmpty())))
        throw new DebrosError(
          'INPUT_INVALID',
          `"${dir}" is not an empty directory; choose a new name, or run "debros init" alone in an existing project`,
        )
      const tarball = await (options.package === undefined ? ownTarball() : readTarball(options.package))
      writeAll(dir, [...(await projectFiles(dir)), ['vendor/debros.tgz', tarball]])
      io.out(`Created a task board. Start it with Node 22.12 or newer:\n\n  ${commandLine(['cd', dir])}`)
      io.out('  npm install\n  npm run dev')
    })
}

/** Writes the files into `dir`. If any write fails, removes everything created so far. */
function writeAll(dir: string, files: readonly (readonly [string, string | Uint8Array])[]): void {
  const created: (string | undefined)[] = []
  try {
    for (const [name, content] of files) {
      const path = join(dir, name)
      created.push(mkdirSync(dirname(path), { recursive: true }))
      writeFileSync(path, content, { flag: 'wx' })
      created.push(path)
    }
  } catch (cause) {
    for (const path of created) if (path !== undefined) rmSync(path, { recursive: true, force: true })
    throw new DebrosError('FILE_NOT_WRITTEN', `cannot create ${dir}: ${errorMessage(cause)}`, { cause })
  }
}
