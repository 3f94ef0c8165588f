/** Finds the timers in the source whose delay is neither a constant nor limited by `timerMs`. */
import { type SourceFile, withoutComments } from './sources.ts'

/** The arguments of the call whose opening parenthesis is at `open`. */
function argumentsAt(code: string, open: number): string[] {
  const found = ['']
  let depth = 0
  for (const [token] of code.slice(open + 1).matchAll(/'(?:[^'\\\n]|\\.)*'|`[^`]*`|[\s\S]/g)) {
    if (')]}'.includes(token) && depth-- === 0) break
    if ('([{'.includes(token)) depth++
    if (token === ',' && depth === 0) found.push('')
    else found[found.length - 1] += token
  }
  return found.map((one) => one.trim().replace(/\s+/g, ' '))
}

function isLimited(delay: string): boolean {
  if (/^timerMs\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)$/.test(delay)) return true
  if (/^Math\.min\((?:[A-Z_]+, .*|.*, [A-Z_]+)\)$/.test(delay)) return true
  const choice = /^[^?]+ \? ([^?]+) : ([^?]+)$/.exec(delay)
  if (choice !== null) return choice.slice(1).every(isLimited)
  // A backoff has a maximum of its own.
  return !/[a-z]/.test(delay.replace(/\b[A-Z_]+\.\w+|Math\.random|backoff\.next/g, ''))
}

/** Each entry is `<path>: <delay>`. */
export function unlimitedTimers({ path, text }: SourceFile): string[] {
  const code = withoutComments(text)
  const promised = /import \{[^}]*\bsetTimeout(?: as (\w+))?[^}]*\} from 'node:timers\/promises'/.exec(code)
  const sleep = promised && (promised[1] ?? 'setTimeout')
  const calls = code.matchAll(
    /AbortSignal\.timeout\(|\.setTimeout\(|(?<![.#\w])(setTimeout|setInterval|sleep)\(/g,
  )
  return [...calls].flatMap(({ 0: call, 1: name, index }) => {
    if (name === 'sleep' && sleep !== name) return [] // a local function, whose own timer is checked
    const delay = argumentsAt(code, index + call.length - 1)[name === undefined || name === sleep ? 0 : 1]
    return delay === undefined || isLimited(delay) ? [] : [`${path}: ${delay}`]
  })
}
