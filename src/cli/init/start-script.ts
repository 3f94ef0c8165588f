/** Reads a project's start script. Nodes run only a file with arguments, so the user must hear of all the rest. */

const WORD = /(?:[^\s'";&|]|'[^']*'|"[^"]*")+|[;&|]+/g
const TAKES_VALUE = /^(?:-[rCwe]|--(?:require|import|(?:experimental-)?loader|conditions|env-file[\w-]*))$/
const PROVIDED = /^(?:PORT=|HOST=|NODE_ENV=production$|--enable-source-maps$|cross-env$|npx$)/
const LOADER = /^(?:(?:-r|--(?:import|require|loader))[ =])?tsx(?:\/\w+)?$/

interface StartScript {
  /** What Node runs. Undefined if the script starts another program. */
  readonly file?: string | undefined
  readonly args: string[]
  /** Whether a loader such as `tsx` compiles the file. */
  readonly transpile?: boolean
  readonly advice: string[]
}

/** NestJS's `start` compiles first, and its `start:prod` runs the build. Qwik's is `serve`. */
export function readStartScript(scripts: Readonly<Record<string, string>>): StartScript {
  const usual = readScript(scripts.start, scripts.prestart)
  const production = readScript(scripts['start:prod'], scripts['prestart:prod'])
  const serve = readScript(scripts.serve, scripts.preserve)
  return [usual, production, serve].find(({ file }) => file !== undefined) ?? usual
}

function readScript(start = '', prestart = ''): StartScript {
  const all: string[] = start.match(WORD) ?? []
  const last = all.findLastIndex((word) => word === '&&' || word === ';')
  const earlier = [prestart, last > 0 && all.slice(0, last).join(' ')].filter(Boolean)
  const advice = earlier.map(
    (line) => `Nodes do not run "${line}". Run it before you deploy, or in the server`,
  )
  const words = all.slice(last + 1)
  const take = (count: number): string => words.splice(0, count).join(' ')
  while (/^(?:\w+=|cross-env$)/.test(words[0] ?? '')) {
    const word = take(1)
    if (!PROVIDED.test(word))
      advice.push(`Set the start script's variable: debros deploy secret set ${word.split('=')[0]}`)
  }
  if (words[0] === 'fastify') words.splice(0, 1, 'node', 'node_modules/fastify-cli/cli.js')
  const node = words.findIndex((word) => /^node(?:mon)?$/.test(word) || LOADER.test(word))
  if (node < 0) return { args: [], advice }
  const dropped = [take(node)]
  const program = take(1)
  if (program === 'tsx' && words[0] === 'watch') words.shift()
  while (words[0]?.startsWith('-')) dropped.push(take(TAKES_VALUE.test(words[0]) ? 2 : 1))
  const transpile = [program, ...dropped].some((part) => LOADER.test(part))
  for (const part of dropped.filter((one) => one !== '' && !PROVIDED.test(one) && !LOADER.test(one)))
    advice.push(
      `Nodes start the server without "${part}". Import modules in the server, and set variables as secrets`,
    )
  if (words.some((word) => /[$`<>|&*\\]/.test(word)))
    advice.push(`Nodes use no shell. Set "args" in debros.json in place of: ${words.splice(1).join(' ')}`)
  const [file, ...args] = words.map((word) => word.replaceAll(/(['"])(.*?)\1/g, '$2'))
  return { file, args, advice, ...(transpile && { transpile }) }
}
