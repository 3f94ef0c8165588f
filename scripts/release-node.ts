/** Checks the pinned Node. The executable ships it, so users get Node's security fixes only through the pin. */

/** The arguments with which npm lists the versions of the pinned major version. */
export function listingArguments(pinned: string): string[] {
  return ['view', `node@${parseInt(pinned, 10)}`, 'version', '--json', '--prefer-online']
}

/** The problem and its solution, given npm's output. Undefined if there is no problem. */
export function nodeProblem(pinned: string, listing: string): string | undefined {
  const major = parseInt(pinned, 10)
  const versions = [...listing.matchAll(/"((\d+)\.\d+\.\d+)"/g)]
    .filter((match) => Number(match[2]) === major)
    .map(([, version = '']) => version)
  if (!versions.includes(pinned)) {
    return `npm does not list Node ${pinned}: pin an exact version, and check that the registry is reachable`
  }
  const newest = versions.sort(new Intl.Collator('en', { numeric: true }).compare).at(-1)
  if (newest === pinned) return undefined
  return `Node ${pinned} is pinned, but ${newest} is available: run "npm install --save-dev --save-exact node@${newest}"`
}
