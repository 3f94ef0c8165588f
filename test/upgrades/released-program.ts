/** Builds released versions from the git history. Run as a program, it builds those that CI needs in advance. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { commitOf, RELEASES as TABLE } from '../../scripts/releases.ts'

/** The released commits, oldest first. */
export const RELEASES: string[] = TABLE.map(({ commit }) => commit)
/** The last release. */
export const PREVIOUS = RELEASES.at(-1)!
/** For tests of what 0.3.0 does differently from later versions. */
export const RELEASE_0_3 = commitOf('0.3.0')!
/** `.ci/run` builds no other release. */
export const IN_CI = [RELEASE_0_3, PREVIOUS]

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

/** Vitest calls this before any test, so that tests that run side by side share each build. */
export async function setup(): Promise<void> {
  await Promise.all(RELEASES.map(releasedProgram))
}

/** The newest feature level that a released version knows. Before 0.2.0, levels were called rules. */
export async function levelOf(root: string): Promise<number> {
  const levels = join(root, 'src/base/feature-levels.ts')
  if (existsSync(levels)) return (await import(levels)).NEWEST_LEVEL
  return (await import(join(root, 'src/base/rules.ts'))).NEWEST_RULES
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

if (import.meta.main) for (const commit of IN_CI) await releasedProgram(commit)
