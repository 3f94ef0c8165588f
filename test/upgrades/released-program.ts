/** Builds released versions from the git history. Run as a program, it builds the last one in advance. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { RELEASES } from '../../scripts/releases.ts'

/** The last release. CI builds no other. */
export const PREVIOUS = RELEASES.at(-1)!.commit

const ROOT = join(import.meta.dirname, '../..')
const run = promisify(execFile)
/** Exists once the build is complete. */
const BUILT = 'dist/cli/main.js'

export type Released =
  /** A checkout with its build. */
  | { readonly root: string; readonly missing: undefined }
  /** Why it cannot be built. */
  | { readonly root: undefined; readonly missing: string }

/** Takes half a minute the first time. All checkouts share the build, in the system's temporary directory. */
export async function releasedProgram(commit: string): Promise<Released> {
  if (!(await isKnown(commit))) {
    return { root: undefined, missing: `the history of this checkout does not reach back to ${commit}` }
  }
  const root = join(tmpdir(), `debros-released-${commit}`)
  if (!existsSync(join(root, BUILT))) await build(commit, root)
  return { root, missing: undefined }
}

/** Vitest calls this before any test, so that tests that run side by side share the build. */
export async function setup(): Promise<void> {
  await releasedProgram(PREVIOUS)
}

async function isKnown(commit: string): Promise<boolean> {
  return await run('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).then(
    () => true,
    () => false,
  )
}

async function build(commit: string, root: string): Promise<void> {
  const tree = await mkdtemp(`${root}-`)
  try {
    const archive = join(tree, 'tree.tar')
    await run('git', ['archive', '--output', archive, commit], { cwd: ROOT })
    await run('tar', ['-xf', archive, '-C', tree])
    await rm(archive)
    await run('npm', ['ci', '--no-audit', '--no-fund'], { cwd: tree })
    await run('npm', ['run', 'build'], { cwd: tree })
    if (existsSync(join(root, BUILT))) return // another test has finished first, and is running its build
    await rm(root, { recursive: true, force: true })
    await rename(tree, root)
  } finally {
    await rm(tree, { recursive: true, force: true })
  }
}

if (import.meta.main) await setup()
