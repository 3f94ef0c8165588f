/** Parses `_headers` and `_redirects`. What debros cannot do is an error, because a skipped rule may protect something. */
import { unescape as decodePath } from 'node:querystring'
import {
  deployFailed,
  HEADER_RULE,
  type HeaderRule,
  parseAs,
  REDIRECT_RULE,
  type RedirectRule,
} from '../../deploy/format/index.ts'
import { readGivenText } from '../option-values.ts'

export function readHeaderRules(file: string): HeaderRule[] {
  const rules: HeaderRule[] = []
  for (const { line, place } of linesOf(file)) {
    if (/^(?:\/|https?:\/\/)/.test(line)) {
      rules.push(parseAs(HEADER_RULE, place, { path: decodePath(line), headers: [] }))
      continue
    }
    const [, name, value] = /^!\s*(\S+)$/.exec(line) ?? /^([^\s:]+)\s*:\s*(.*)$/.exec(line) ?? []
    const rule = rules.at(-1)
    if (rule === undefined || name === undefined)
      throw deployFailed(`${place} is invalid: write a path, and below it lines of "Name: value"`)
    rule.headers.push(parseAs(HEADER_RULE.shape.headers.element, place, { name: name.toLowerCase(), value }))
  }
  return rules
}

export function readRedirectRules(file: string): RedirectRule[] {
  return linesOf(file).map(({ line, place }) => {
    const [, from, to, status = '301', force] = /^(\S+)\s+(\S+)(?:\s+(\d+)(!)?)?(?:\s+#.*)?$/.exec(line) ?? []
    if (from === undefined || to === undefined)
      throw deployFailed(`${place} is invalid: write "FROM TO [STATUS]"; conditions need server code`)
    return parseAs(REDIRECT_RULE, place, {
      from: decodePath(from),
      to: to.replace(/[^!-~]+/g, encodeURI),
      status: Number(status),
      force: force !== undefined,
    })
  })
}

function linesOf(file: string): { readonly line: string; readonly place: string }[] {
  return readGivenText(file)
    .split(/\r\n?|\n/)
    .map((line, i) => ({ line: line.trim(), place: `line ${i + 1} of ${file}` }))
    .filter(({ line }) => line !== '' && !line.startsWith('#'))
}
