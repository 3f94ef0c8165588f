/**
 * Applies `_headers` and `_redirects` to a URL-decoded path. This runs on Raft's thread, so patterns are compared by
 * segment: the cost of a mismatch depends on the pattern, not on the visitor's path.
 */
import { unescape as decodePath } from 'node:querystring'
import { isRedirect, type RedirectRule, type SiteRules } from '../format/index.ts'

type Captures = ReadonlyMap<string, string>

/** Each rule's pattern, in segments. */
const patterns = new WeakMap<object, readonly string[]>()

export function isImmutable(site: SiteRules | undefined, path: string): boolean {
  return (
    site?.immutable.some((prefix) => path.startsWith(prefix.endsWith('/') ? prefix : `${prefix}/`)) ?? false
  )
}

/** Rules that match any of the paths replace the defaults in `headers`. The values of several rules add up. */
export function applyHeaderRules(
  { headers: rules = [] }: SiteRules,
  paths: readonly string[],
  headers: Record<string, string | string[]>,
): void {
  if (rules.length === 0) return
  const spellings = paths.map(segmentsOf)
  const values = new Map<string, string[]>()
  for (const rule of rules) {
    const captures = spellings.map((segments) => match(patternOf(rule, rule.path), segments)).find(Boolean)
    if (captures === undefined) continue
    for (const { name, value } of rule.headers)
      values.set(name, value === undefined ? [] : [...(values.get(name) ?? []), fill(value, captures)])
  }
  for (const [name, all] of values)
    if (all.length === 0) delete headers[name]
    else headers[name] = name === 'set-cookie' ? all : [...new Set(all)].join(', ')
}

/** The first rule that matches, with its placeholders filled in. */
export function redirectOf(
  { redirects = [] }: SiteRules,
  path: string,
  { hasFile }: { readonly hasFile: boolean },
): RedirectRule | undefined {
  if (redirects.length === 0) return undefined
  const segments = segmentsOf(path)
  for (const rule of redirects) {
    const captures = (rule.force || !hasFile) && match(patternOf(rule, rule.from), segments)
    if (!captures) continue
    if (rule.from.endsWith('*') && path.endsWith('/') && captures.get('splat'))
      captures.set('splat', `${captures.get('splat')}/`)
    // A browser reads what follows two slashes as a host.
    const to = fill(rule.to, captures).replace(/^[/\\]+/, '/')
    const isLoop = isRedirect(rule) && withoutSlash(pathOf(to)) === withoutSlash(path)
    if (!isLoop) return { ...rule, to }
  }
  return undefined
}

export function pathOf(target: string): string {
  return decodePath(target.replace(/[?#].*/, ''))
}

function withoutSlash(path: string): string {
  return path.endsWith('/') ? path.slice(0, -1) : path
}

function segmentsOf(path: string): readonly string[] {
  return withoutSlash(path).split('/')
}

function patternOf(rule: object, text: string): readonly string[] {
  let pattern = patterns.get(rule)
  if (pattern === undefined) {
    pattern = segmentsOf(text)
    patterns.set(rule, pattern)
  }
  return pattern
}

function match(pattern: readonly string[], segments: readonly string[]): Map<string, string> | undefined {
  const star = pattern.findIndex((part) => part.includes('*'))
  const extra = segments.length - pattern.length
  // `/docs/*` matches `/docs`, too.
  if (star < 0 ? extra !== 0 : extra < (pattern.at(-1) === '*' ? -1 : 0)) return undefined
  const segmentAt = (i: number): string => segments[i > star ? i + extra : i] ?? ''
  const fits = (part: string, i: number): boolean =>
    i === star || (part.startsWith(':') ? segmentAt(i) !== '' : segmentAt(i) === part)
  if (!pattern.every(fits)) return undefined

  const captures = new Map<string, string>()
  for (const [i, part] of pattern.entries())
    if (part.startsWith(':')) captures.set(part.slice(1), segmentAt(i))
  if (star < 0) return captures
  const [before = '', after = ''] = pattern[star]?.split('*') ?? []
  if (!segmentAt(star).startsWith(before) || !segments[star + extra]?.endsWith(after)) return undefined
  const rest = segments
    .slice(star, star + extra + 1)
    .join('/')
    .slice(before.length)
  return rest.endsWith(after) ? captures.set('splat', rest.slice(0, rest.length - after.length)) : undefined
}

/** Captures are encoded, so that they cannot add a query, a backslash or a line break. */
function fill(template: string, captures: Captures): string {
  return template.replace(/:([a-z]\w*)/gi, (whole, name) => {
    const value = captures.get(name)
    return value === undefined ? whole : encodeURIComponent(value).replace(/%2F|%40/g, decodeURIComponent)
  })
}
