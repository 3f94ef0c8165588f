/** Checks whether the version in package.json can be released. */

import { commitOf } from './releases.ts'

export interface ReleaseState {
  /** The version in package.json. */
  readonly version: string
  /** The version in package-lock.json. */
  readonly lockVersion: string
  readonly changelog: string
  /** The commit to be released. */
  readonly head: string
  /** The commit with this version's tag; '' if there is no tag. */
  readonly tagged: string
}

/** The dated sections of the changelog, newest first. */
export function releasedVersions(changelog: string): string[] {
  return [...changelog.matchAll(/^## (\d+\.\d+\.\d+) - \d{4}-\d\d-\d\d$/gm)].map(([, one]) => one ?? '')
}

/** The problem and its solution. Undefined if there is no problem. */
export function versionProblem(state: ReleaseState): string | undefined {
  const { version, lockVersion, changelog, head } = state
  const released = releasedVersions(changelog)
  if (/^## Unreleased$/m.test(changelog)) {
    return released.includes(version)
      ? `${version} is released already. Raise the version in package.json, run "npm install --package-lock-only", and give the unreleased changes in the changelog the new version and the date as their title`
      : `the changelog has unreleased changes: give them the title "## ${version} - " and the date`
  }
  if (released[0] !== version)
    return `package.json has version ${version}, and the newest one in the changelog is ${released[0]}`
  if (lockVersion !== version)
    return `package-lock.json has version ${lockVersion}: run "npm install --package-lock-only"`
  const commit = commitOf(version) ?? state.tagged
  if (commit === '' || head.startsWith(commit)) return undefined
  return `${version} is released already, as commit ${commit}: raise the version in package.json`
}
