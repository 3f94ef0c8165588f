/** Shrinks a failing script: first whole requests and statements, then options, then the text of each statement. */
import type { Request, Script } from './script.ts'

const TOKEN = /'(?:[^']|'')*'|"[^"]*"| :\w |[\w.$*]+|[<>=|!-]+|\S/g
/** The most tokens and parenthesized groups that one step removes. */
const SPAN_MAX = 9

type Fails = (script: Script) => Promise<boolean>

/** `isOver` ends the search with the best result so far. */
export async function shrink(given: Script, fails: Fails, isOver: () => boolean): Promise<Script> {
  let script = given
  /** After a success, continues at the same position of the new list of candidates. */
  const reduce = async (candidates: (script: Script) => readonly (() => Script)[]): Promise<void> => {
    for (let i = 0, list = candidates(script); i < list.length && !isOver(); i++) {
      const candidate = (list[i] as () => Script)()
      const isBlank = candidate.requests.some(({ statements }) => statements.some((sql) => !/\w/.test(sql)))
      if (isBlank || !(await fails(candidate))) continue
      script = candidate
      list = candidates(script)
      i--
    }
  }
  for (let before: Script | undefined; script !== before && !isOver(); ) {
    before = script
    await reduce(({ setup, requests }) =>
      setup.paths.map((path) => () => ({
        requests,
        setup: { ...setup, paths: setup.paths.filter((one) => one !== path) },
      })),
    )
    for (const size of [32, 8, 3, 1])
      await reduce(({ setup, requests }) =>
        chunks(requests.length, size).map((at) => () => ({ setup, requests: requests.toSpliced(at, size) })),
      )
    await reduce(inRequests(smallerRequests))
    await reduce(
      inRequests(({ statements }) =>
        statements.flatMap((sql, i) =>
          shorterTexts(sql).map((make) => (request) => ({
            ...request,
            statements: statements.with(i, make()),
          })),
        ),
      ),
    )
  }
  return script
}

function chunks(length: number, size: number): number[] {
  return Array.from({ length: Math.floor((length - 1) / size) }, (_, i) => length - 1 - size * (i + 1))
}

type Edit = (request: Request) => Request

function inRequests(editsOf: (request: Request) => readonly Edit[]) {
  return ({ setup, requests }: Script): (() => Script)[] =>
    requests.flatMap((request, i) =>
      editsOf(request).map((edit) => () => ({ setup, requests: requests.with(i, edit(request)) })),
    )
}

function smallerRequests({ statements, ...options }: Request): Edit[] {
  const fewer = statements.length > 1 ? statements.map((_, i) => statements.toSpliced(i, 1)) : []
  return [
    ...fewer.map(
      (some): Edit =>
        (request) => ({ ...request, statements: some }),
    ),
    ...Object.keys(options).map(
      (name): Edit =>
        ({ [name as keyof typeof options]: _, ...rest }) =>
          rest as Request,
    ),
  ]
}

/** Knows no grammar: removes runs of tokens with balanced parentheses, the longest first, or replaces a group by 1. */
function shorterTexts(sql: string): (() => string)[] {
  const tokens = [...sql.matchAll(TOKEN)]
  return tokens.flatMap((first, i) => {
    const ends: number[] = []
    for (let at = i, depth = 0; at < tokens.length; at++) {
      const token = tokens[at] as RegExpExecArray
      depth += token[0] === '(' ? 1 : token[0] === ')' ? -1 : 0
      if (depth < 0) break
      if (depth === 0) ends.push(token.index + token[0].length)
    }
    const without =
      (end: number, put = '') =>
      () =>
        `${sql.slice(0, first.index)}${put}${sql.slice(end)}`
    const rest = i > 0 ? ends.slice(-1) : []
    const spans = [...new Set([...rest, ...ends.slice(0, Math.min(SPAN_MAX, tokens.length - 1)).reverse()])]
    const isGroup = first[0] === '(' && ends[0] !== undefined
    return [...(isGroup ? [without(ends[0] as number, ' 1 ')] : []), ...spans.map((end) => without(end))]
  })
}
