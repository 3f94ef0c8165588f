/**
 * Checks the report about faults that a release needs. `test/faults/suite/report/release.ts` writes it.
 *
 * A report is a record of the commit that it tested. Later commits may change the command line, the console and comments.
 * Any other commit that changes `src` is a late fix, and the report must list it, with a quick run that includes it. Run
 * as a program, this file makes that run and writes the list.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseSync } from 'rolldown/utils'

export const REPORT_COMMAND = 'npm run faults -- --matrix --nodes 5 --minutes 60 --record'
export const LATE_FIXES_COMMAND = 'node scripts/release-faults.ts'
const QUICK_COMMAND = 'npm run faults -- --quick'
const NODES_MIN = 5
const MINUTES_MIN = 60

/** The sources whose changes are late fixes, as pathspecs of git. */
const GUARDED = ['src', ':!src/cli', ':!src/console', ':!src/server/console']
/** Begins the last section of a report. */
const LATE_FIXES = '\n## Late fixes\n'

/** A report that was made between releases. The next release's one replaces it. */
export const UNRELEASED = 'docs/internals/faults/unreleased.md'

export function reportPath(version: string, changelog: string): string {
  return /^## Unreleased$/m.test(changelog) ? UNRELEASED : `docs/internals/faults/${version}.md`
}

export interface ReportState {
  /** Undefined if there is no report. */
  readonly text: string | undefined
  readonly version: string
  /** The checkout whose HEAD is to be released. */
  readonly root: string
}

/** The problem and its solution. Undefined if there is no problem. */
export function reportProblem(state: ReportState): string | undefined {
  const { text = '', root } = state
  const problem = longRunProblem(state)
  if (problem !== undefined) return problem
  const missing = lateFixes(root, testedCommit(text)).filter((commit) => !isRecorded(root, text, commit))
  if (missing.length === 0) return undefined
  return [
    `the report about faults lacks a quick run for these late fixes: run "${LATE_FIXES_COMMAND}", and commit the report`,
    ...missing.map((commit) => `  ${describeCommit(root, commit)}`),
  ].join('\n')
}

function longRunProblem({ text, version, root }: ReportState): string | undefined {
  const again = `run "${REPORT_COMMAND}", and commit its report`
  if (text === undefined) return `there is no report about faults: ${again}`
  const fact = (pattern: RegExp): string => pattern.exec(text)?.[1] ?? ''
  const commit = testedCommit(text)
  if (!text.includes(`# Faults on debros ${version}\n`) || commit === '')
    return `the report about faults is not about a commit of ${version}: ${again}`
  if (!includes(root, 'HEAD', commit))
    return `the report about faults tested ${commit}, which is not in the history of HEAD: ${again}`
  const [nodes, minutes] = [fact(/^\| Cluster \| (\d+) nodes/m), fact(/^\| Duration \| ([\d.]+) minutes/m)]
  if (Number(nodes) < NODES_MIN || Number(minutes) < MINUTES_MIN)
    return `the report is about ${nodes} nodes and ${minutes} minutes, and a release needs ${NODES_MIN} and ${MINUTES_MIN}: ${again}`
  return text.includes('runs, all passed.')
    ? undefined
    : 'a run in the report about faults failed: fix that first'
}

/** '' if the report names none, or tested changes that were not committed. */
function testedCommit(text: string): string {
  return /^\| Tested \| debros \S+, commit ([\da-f]{40}) \|$/m.exec(text)?.[1] ?? ''
}

/** Whether the report lists the commit, and its quick run was on a commit of this history that includes it. */
function isRecorded(root: string, text: string, commit: string): boolean {
  const [, section = ''] = text.split(LATE_FIXES)
  const quick = /passed on commit ([\da-f]{40})/.exec(section)?.[1]
  if (quick === undefined || !section.includes(`\n- ${commit} `)) return false
  return includes(root, quick, commit) && includes(root, 'HEAD', quick)
}

/**
 * Makes the quick run on HEAD and, if it passes, lists all late fixes in the report at `path`, relative to `root`.
 * `passesQuickRun` is only called if there is something to record. Returns the problem, or undefined.
 */
export function recordLateFixes(
  { root, path, version }: { readonly root: string; readonly path: string; readonly version: string },
  passesQuickRun: () => boolean,
): string | undefined {
  const file = join(root, path)
  const text = existsSync(file) ? readFileSync(file, 'utf8') : undefined
  const problem = longRunProblem({ text, version, root })
  if (text === undefined || problem !== undefined) return problem
  if (reportProblem({ text, version, root }) === undefined) return undefined
  const head = cleanHead(root)
  if (head === undefined) return 'the quick run must test a commit: commit your changes first'
  if (!passesQuickRun()) return `"${QUICK_COMMAND}" did not pass, so nothing was recorded`
  if (cleanHead(root) !== head) return 'the checkout changed during the quick run, so nothing was recorded'
  const fixes = lateFixes(root, testedCommit(text)).map((commit) => `- ${describeCommit(root, commit)}\n`)
  const about = `The runs above did not test these commits. \`${QUICK_COMMAND}\` passed on commit ${head},\nwhich includes them.`
  writeFileSync(file, `${text.split(LATE_FIXES)[0]}${LATE_FIXES}\n${about}\n\n${fixes.join('')}`)
  return undefined
}

/** Oldest first. A merge is compared with its first parent, so that changes made in the merge itself count. */
function lateFixes(root: string, tested: string): string[] {
  const commits = git(root, 'rev-list', '--reverse', `${tested}..HEAD`).split('\n').filter(Boolean)
  return commits.filter((commit) => {
    const changed = (...filter: string[]): string[] =>
      git(
        root,
        'diff',
        '--name-only',
        '--no-renames',
        '-z',
        ...filter,
        `${commit}^`,
        commit,
        '--',
        ...GUARDED,
      )
        .split('\0')
        .filter(Boolean)
    const modified = changed('--diff-filter=M')
    return changed().some((path) => {
      if (!modified.includes(path) || !/\.tsx?$/.test(path)) return true
      const before = syntaxOf(path, git(root, 'show', `${commit}^:${path}`))
      return before === undefined || before !== syntaxOf(path, git(root, 'show', `${commit}:${path}`))
    })
  })
}

/** The syntax tree as text, with types, and without comments and positions. Undefined after a syntax error. */
function syntaxOf(path: string, source: string): string | undefined {
  const { program, errors } = parseSync(path, source)
  if (errors.length > 0) return undefined
  return JSON.stringify(program, (key, value: unknown) => {
    if (key === 'start' || key === 'end') return undefined
    return typeof value === 'bigint' ? String(value) : value
  })
}

/** Undefined if there are changes that are not committed. A new file counts only in `src`, where it would be built. */
function cleanHead(root: string): string | undefined {
  const changes =
    git(root, 'status', '--porcelain', '--untracked-files=no') +
    git(root, 'ls-files', '--others', '--exclude-standard', 'src')
  return changes === '' ? git(root, 'rev-parse', 'HEAD').trim() : undefined
}

/** False if either commit is unknown. */
function includes(root: string, commit: string, ancestor: string): boolean {
  return spawnSync('git', ['merge-base', '--is-ancestor', ancestor, commit], { cwd: root }).status === 0
}

function describeCommit(root: string, commit: string): string {
  return git(root, 'log', '-1', '--format=%H %s', commit).trim()
}

function git(root: string, ...args: readonly string[]): string {
  return execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' })
}

function main(): void {
  const root = fileURLToPath(new URL('..', import.meta.url))
  const read = (name: string): string => readFileSync(join(root, name), 'utf8')
  const { version } = JSON.parse(read('package.json')) as { version: string }
  const path = reportPath(version, read('CHANGELOG.md'))
  const [program = '', ...args] = QUICK_COMMAND.split(' ')
  const passes = (): boolean => spawnSync(program, args, { cwd: root, stdio: 'inherit' }).status === 0
  const problem = recordLateFixes({ root, path, version }, passes)
  if (problem === undefined) console.log(`${path} lacks no late fix; commit it if it has changed`)
  else console.error(problem)
  process.exitCode = problem === undefined ? 0 : 1
}

if (import.meta.main) main()
