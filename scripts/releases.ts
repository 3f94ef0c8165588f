/** The commits that count as released, oldest first. They are named by hash, because a clone may lack the tags. */
export const RELEASES = [
  { version: '0.1.0', commit: '5bd3c95' },
  { version: undefined, commit: 'b52e9654' },
  { version: undefined, commit: '0719c321' },
  { version: '0.2.0', commit: '9d54f52c' },
  { version: '0.3.0', commit: 'ea887dd8' },
  { version: '0.4.0', commit: 'ca9e0fd5' },
  { version: '0.5.0', commit: '70b4265c' },
  { version: undefined, commit: '6b1a2e56' },
] as const

/** Undefined if the version is not released. */
export function commitOf(version: string): string | undefined {
  return RELEASES.find((release) => release.version === version)?.commit
}
