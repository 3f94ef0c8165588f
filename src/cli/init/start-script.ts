/** Reads a project's start script. Nodes run only a file with arguments, so the user must hear of all the rest. */

const WORD = /(?:[^\s'";&|]|'[^']*'|"[^"]*")+|[;&|]+/g
const TAKES_VALUE = /^(?:-[rCwe]|--(?:require|import|(?:experimental-)?loader|conditions|env-file[\w-]*))$/
const PROVIDED = /^(?:PORT=|HOST=|NODE_ENV=production$|--enable-source-maps$|cross-env$|npx$)/
const LOADER = /^(?:(?:-r|--(?:import|require|loader))[ =])?tsx(?:\/\w+)?$/
const RUNS_SCRIPT = /^((?:\w+=\S* |cross-env )*)(?:npm|pnpm|yarn)(?: run)? ([\w:.-]+)(?: --(?= ))?(.*)$/
/** With another schema or configuration than the usual, these may migrate another database. */
const MIGRATES = {
  prisma: /^prisma migrate deploy(?: --schema[ =](?:\.\/)?prisma\/schema\.prisma)?$/,
  drizzle: /^drizzle-kit migrate(?: --config[ =](?:\.\/)?drizzle\.config\.\w+)?$/,
}
const RUNS_PACKAGE = /^(?:npx(?: -y| --yes)? |(?:npm|pnpm|yarn)(?: exec)? |(?:\.\/)?node_modules\/\.bin\/)/

export interface Scripts {
  /** From `package.json`. */
  readonly scripts: Readonly<Record<string, string>>
  /** The ORM whose migrations `deploy` applies, so that no script has to. */
  readonly orm: keyof typeof MIGRATES | undefined
}

export interface StartScript {
  /** What Node runs. Undefined if the script starts another program. */
  readonly file?: string | undefined
  readonly args: string[]
  /** Whether it passes arguments or variables, which may decide what the file does. */
  readonly hasInput?: boolean
  /** Whether a loader such as `tsx` compiles the file. */
  readonly transpile?: boolean
  readonly advice: string[]
}

/** `web` is a Procfile's command. NestJS's `start` compiles first, and its `start:prod` runs the build. Qwik's is `serve`. */
export function readStartScript(context: Scripts, web = 'npm start'): StartScript {
  const usual = readCommand(web, context)
  const others = ['start:prod', 'serve'].map((name) => readCommand(`npm run ${name}`, context))
  return [usual, ...others].find(({ file }) => file !== undefined) ?? usual
}

/** Whether the command does nothing but apply the migrations that `deploy` applies. */
export function onlyMigrates(command: string, { scripts, orm }: Scripts): boolean {
  if (orm === undefined) return false
  return stepsOf(command, scripts).every((step) =>
    stepsOf(step, scripts).every((one) => MIGRATES[orm].test(one.replace(RUNS_PACKAGE, ''))),
  )
}

/** Splits a command at `&&` and `;`. If the last step runs one of the scripts, that script's steps replace it. */
function stepsOf(command: string, scripts: Scripts['scripts']): string[] {
  const steps: string[][] = [[]]
  for (const word of command.match(WORD) ?? []) {
    if (word === '&&' || word === ';') steps.push([])
    else steps.at(-1)?.push(word)
  }
  const lines = steps.map((words) => words.join(' ')).filter(Boolean)
  const [, variables = '', name = '', args = ''] = RUNS_SCRIPT.exec(lines.at(-1) ?? '') ?? []
  // Without itself among the others, a script that runs itself is read only once.
  const { [name]: script, [`pre${name}`]: before = '', ...others } = scripts
  if (script === undefined && before === '') return lines
  const own = stepsOf(script ?? '', others)
  const last = `${variables}${own.pop() ?? ''}${args}`
  return [...lines.slice(0, -1), ...stepsOf(before, {}), ...own, last]
}

/** `role` names the process in the advice. */
export function readCommand(command: string, context: Scripts, role = 'server'): StartScript {
  const steps = stepsOf(command, context.scripts)
  const words: string[] = steps.pop()?.match(WORD) ?? []
  const advice = steps
    .filter((step) => !onlyMigrates(step, context))
    .map((step) => `Nodes do not run "${step}". Run it before you deploy, or in the ${role}`)
  const take = (count: number): string => words.splice(0, count).join(' ')
  const variables: string[] = []
  while (/^(?:\w+=|cross-env$)/.test(words[0] ?? '')) variables.push(take(1))
  const own = variables.filter((word) => !PROVIDED.test(word))
  for (const word of own)
    advice.push(`Set the start script's variable: debros deploy secret set ${word.split('=')[0]}`)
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
      `Nodes start the ${role} without "${part}". Import modules in the ${role}, and set variables as secrets`,
    )
  const hasInput = own.length > 0 || words.length > 1
  if (words.some((word) => /[$`<>|&*\\]/.test(word)))
    advice.push(`Nodes use no shell. Set "args" in debros.json in place of: ${words.splice(1).join(' ')}`)
  const [file, ...args] = words.map((word) => word.replaceAll(/(['"])(.*?)\1/g, '$2'))
  return { file, args, hasInput, advice, ...(transpile && { transpile }) }
}
