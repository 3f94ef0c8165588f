/**
 * Rejects unknown and misplaced options. In JavaScript nothing else notices one, and the call would go on without the
 * expiry, the limit or the user that it was meant to have. The compiler compares each list of names with the type of
 * those options, and each table with the methods of its service.
 */
import { DebrosError, HAS_OTHER_OPTIONS, suggest, withChosenId } from '../base/index.ts'
import type { RequestOptions } from './options.ts'

/** The names of some options, each with whether it needs a value if it is present. */
type Names = ReadonlyMap<string, boolean>

export interface Known<in out Name> extends Names {
  /** Only for the compiler. */
  readonly names?: (name: Name) => Name
}

type Words<Text> = Text extends `${infer First} ${infer Rest}`
  ? Words<First> | Words<Rest>
  : Text extends `${infer Name}!`
    ? Name
    : Text

/**
 * Parses names that are separated by blanks. `!` marks an option that narrows what a call may do or reach. It must not
 * be undefined, null or false, because that is usually a failed lookup, such as the user of a request without a session.
 * @__NO_SIDE_EFFECTS__
 */
export function known<const Text extends string>(text: Text): Known<Words<Text>> {
  return new Map(text.split(' ').map((word) => [word.replace('!', ''), word.endsWith('!')]))
}

export const CALL = 'signal timeoutMs namespace!'

/** Throws `REQUEST_INVALID` unless all options are known. `what` names their receiver, such as `put()`. */
export function checkOptions(options: unknown, names: Names, what: string, more?: Names): void {
  if (options === undefined || options === null) return
  if (typeof options !== 'object')
    throw invalid(`${what} takes its options as an object, not as a ${typeof options}`)
  if (HAS_OTHER_OPTIONS in options) return
  for (const name of Object.keys(options)) {
    const needsValue = names.get(name) ?? more?.get(name)
    if (needsValue === undefined)
      throw invalid(`${what} has no option "${name}"; ${adviceFor(name, [...names.keys()])}`)
    if (!needsValue) continue
    const value: unknown = Reflect.get(options, name)
    const needsObject = IDENTITIES.includes(name)
    const isMissing = value === undefined || value === null || value === false
    if (!isMissing && (!needsObject || typeof value === 'object')) continue
    const advice = `give it ${needsObject ? 'an object' : 'a value'}, or leave it out if you mean no such restriction`
    throw invalid(`the option "${name}" of ${what} is ${isMissing ? value : `a ${typeof value}`}; ${advice}`)
  }
}

/** The options that say for whom a call acts. */
export const IDENTITIES = ['caller', 'credentials', 'principal']

/** Names that people expect from other libraries, and that are too different from ours for `suggest`. */
const SYNONYMS = new Map([
  ['user', 'caller'],
  ['permissions', 'rights'],
  ['consistency', 'level'],
])

/** The end of a message about an unknown name. */
export function adviceFor(name: string, names: readonly string[]): string {
  const meant =
    names.find((one) => one === SYNONYMS.get(name) || one === `${name}Ms`) ??
    suggest(name, names) ??
    names.find((one) => name.startsWith(`${one}_`) || one.startsWith(`${name}_`))
  if (meant !== undefined) return `did you mean "${meant}"?`
  return names.length === 0 ? 'leave it out' : `there are ${names.join(', ')}`
}

/** A parameter that has no options. */
export const _ = undefined
/** The parameters of the statement before it, which is where options end up if one forgets the `[]`. */
export const PARAMETERS = 'parameters'

type AnyParameter = undefined | typeof PARAMETERS | Names

/** What each parameter of a method takes. A function picks that for a method with several forms. */
type Signature = readonly AnyParameter[] | ((args: readonly unknown[]) => readonly AnyParameter[])

/** Only a node can act for the callers that these name. */
type NamesOf<Options> = Exclude<keyof NonNullable<Options>, 'principal' | 'credentials'>

type ParametersOf<Args> = {
  readonly [At in keyof Args]: 'signal' extends NamesOf<Args[At]>
    ? Known<NamesOf<Args[At]>>
    : undefined | typeof PARAMETERS | Known<NamesOf<Args[At]>>
}

export type OptionsTable<Service> = {
  readonly [Name in keyof Service]: Service[Name] extends (...args: infer Args) => infer Result
    ? Result extends AsyncIterable<unknown>
      ? { readonly stream: ParametersOf<Required<Args>> }
      : ParametersOf<Required<Args>> | Exclude<Signature, readonly unknown[]>
    : never
}

type AnyTable = Readonly<Record<string, Signature | { readonly stream: Signature }>>

/**
 * Makes the service's methods reject options that are not in the table. `more` has further names for the last
 * parameter of each method.
 */
export function checkingOptions<Service extends object>(
  service: Service,
  table: AnyTable,
  more?: Names,
): Service {
  for (const [name, entry] of Object.entries(table)) {
    const method = Reflect.get(service, name) as (...args: unknown[]) => unknown
    const [what, signature] = [`${name}()`, 'stream' in entry ? entry.stream : entry]
    Reflect.set(service, name, (...args: unknown[]) => {
      const parameters = typeof signature === 'function' ? signature(args) : signature
      try {
        checkArguments(args, parameters, what, more)
      } catch (error) {
        const fail = () => withChosenId(args.at(-1) as RequestOptions, () => Promise.reject(error))
        return 'stream' in entry ? { [Symbol.asyncIterator]: () => ({ next: fail }) } : fail()
      }
      return method.apply(service, args)
    })
  }
  return service
}

function checkArguments(
  args: readonly unknown[],
  parameters: readonly AnyParameter[],
  what: string,
  more?: Names,
): void {
  const count = parameters.length
  if (args[count] !== undefined && count > 0)
    throw invalid(`${what} takes its options as argument ${count}, and no more`)
  for (let at = 0; at < count; at++) {
    const names = parameters[at]
    if (names === undefined || args[at] === undefined) continue
    if (names === PARAMETERS) checkParameters(args[at - 1], args[at], parameters[at + 1], what)
    else checkOptions(args[at], names, what, at === count - 1 ? more : undefined)
  }
}

/** SQLite ignores a named parameter that the statement does not use. */
function checkParameters(statement: unknown, given: unknown, options: AnyParameter, what: string): void {
  if (typeof given !== 'object' || given === null || Array.isArray(given) || typeof options !== 'object')
    return
  const sql = String(Object(statement).sql ?? statement)
  for (const name of Object.keys(given)) {
    const option = SYNONYMS.get(name) ?? name
    if (!options.has(option) || hasParameter(sql, name)) continue
    const advice = `options come after the parameters: ${what.slice(0, -1)}sql, [], { ${option} })`
    throw invalid(`the statement has no parameter "${name}"; ${advice}`)
  }
}

/** `name` must be a plain word. */
export function hasParameter(sql: string, name: string): boolean {
  return new RegExp(`[:@$]${name}\\b`).test(sql)
}

function invalid(message: string): DebrosError {
  return new DebrosError('REQUEST_INVALID', message)
}
