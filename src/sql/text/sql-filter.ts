/**
 * Inspects SQL text before SQLite sees it: splits it into statements, and rejects what must not run in a replicated
 * database. SQLite executes some PRAGMAs while it compiles them (even after EXPLAIN), so every statement has to pass
 * this filter before it is compiled.
 *
 * The filter rejects access to anything outside the replicated state: files and other databases. It flags statements
 * that use session state (transactions, temporary objects, most PRAGMAs), which lasts for one request. Everything else,
 * errors included, is left to SQLite.
 *
 * Feature level 0 had no session state: a statement that needed it was rejected individually, and later statements
 * still ran. Log entries of that level are replayed with the same behaviour.
 */
import {
  LEFT_PARENTHESIS,
  namesIn,
  RIGHT_PARENTHESIS,
  SEMICOLON,
  SqlTokens,
  StatementEnd,
  type TokenKind,
} from '../portable/index.ts'
import { isDisallowedPragma, pragmaSessionUse, pragmaTableUse, pragmaUse } from './pragmas.ts'
import { tableStrings } from './table-strings.ts'

/** The function that triggers call to report a change. Clients cannot call it: the SQL filter rejects that. */
export const CHANGE_FUNCTION = 'sys_row_change'

/** One statement of a string that may contain several. */
export interface SqlSegment {
  /** Its text, with the semicolon if there is one. */
  readonly sql: string
  /** The statement's first keyword, in lower case, not counting an EXPLAIN prefix. */
  readonly verb: string
  readonly explain: boolean
  /** Whether the statement reads or writes. `ask` means that only SQLite can tell, as for WITH. */
  readonly effect: 'read' | 'write' | 'ask'
  /**
   * Whether the statement changes SQLite's per-connection state, in particular the cached schema. Even compiling CREATE
   * INDEX does, because it updates the planner's estimate of the table's size.
   */
  readonly reshapes: boolean
  readonly session: SessionUse | undefined
  readonly pragma?: string
  /** The first token of a setting's value, unquoted and in lower case. Undefined before feature level 8. */
  readonly value?: string | undefined
}

/**
 * How a statement uses the session, which lasts from the first statement of a request to its last:
 * - `transaction`: begins or ends a transaction;
 * - `savepoint`: sets, releases or goes back to a point within one;
 * - `temporary`: creates an object that is dropped with the connection;
 * - `setting`: a PRAGMA that changes how later statements behave;
 * - `tuning`: a PRAGMA that is accepted, and has no effect;
 * - `optimize`: the PRAGMA of that name.
 */
type SessionUse = 'transaction' | 'savepoint' | 'temporary' | 'setting' | 'tuning' | 'optimize'

export interface SqlText {
  /** Statements, without those that only consist of spaces and comments. */
  readonly segments: readonly SqlSegment[]
  /** Why the whole request may not run. */
  readonly refusal: string | undefined
  /** Whether the text is rejected only because the caller is restricted. */
  readonly isDenied?: boolean
  /** Why feature level 0 rejects this text. The other texts of the request still run. */
  readonly refusalAtFirstLevel: string | undefined
  /** Whether any statement in the text uses session state. */
  readonly usesSession: boolean
  /** A PRAGMA for which rqlite rejects a whole request. */
  readonly disallowedPragma: string | undefined
  /**
   * Whether the text has only INSERT, REPLACE, UPDATE and DELETE statements, and names no table that SQLite or debros
   * reads internally.
   */
  readonly isPlainWrite: boolean
  /** Whether the text may change `debros_rules`. */
  readonly writesRules: boolean
}

/** Whether the statement reports on the connection rather than the data, as EXPLAIN and `PRAGMA database_list` do. */
export function reportsOnConnection({ effect, explain, pragma = '' }: SqlSegment): boolean {
  return explain || (effect === 'read' && pragmaTableUse(pragma) === 'refused')
}

export const RULES_TABLE = 'debros_rules'
/** Matches any mention of the rules table, even within longer names, strings and comments. */
const RULES = new RegExp(RULES_TABLE, 'i')

/**
 * The syntax variant of a feature level. Before level 8, some harmless uses of PRAGMAs are rejected. Before level 6,
 * there are also no PRAGMAs for stored settings. Before level 4 (`old`), statements are also split by the legacy
 * algorithm instead of by `sqlite3_complete`.
 */
export type Dialect = 'current' | 'strict pragmas' | 'without settings' | 'old'

export function analyzeSql(sql: string, dialect: Dialect = 'current'): SqlText {
  const segments: SqlSegment[] = []
  let refusal: string | undefined
  let refusalAtFirstLevel: string | undefined
  let disallowedPragma: string | undefined
  for (const { segment, verdict } of judgedSegments(sql, { source: 'request', dialect })) {
    refusal ??= verdict.refusal
    refusalAtFirstLevel ??= verdict.refusalAtFirstLevel ?? verdict.refusal
    disallowedPragma ??= verdict.disallowedPragma
    if (segment !== undefined) segments.push(segment)
  }
  const writesRules = segments.some(({ effect }) => effect !== 'read') && RULES.test(sql)
  const isPlainWrite = refusalAtFirstLevel === undefined && segments.every(isPlain) && !writesRules
  const usesSession = segments.some(({ session }) => session !== undefined)
  return { segments, refusal, refusalAtFirstLevel, usesSession, disallowedPragma, isPlainWrite, writesRules }
}

function isPlain({ verb, explain, reshapes }: SqlSegment): boolean {
  return DATA_VERBS.has(verb) && !explain && !reshapes
}

/** A statement of an imported SQL script, or the reason for rejecting the script, reported as soon as it is known. */
type LoadedSegment = (
  | { readonly segment: SqlSegment; readonly refusal: undefined }
  | { readonly segment: undefined; readonly refusal: string }
) & {
  /** Where the statement begins, in characters from the beginning of the whole text. */
  readonly at: number
}

/**
 * Lazily splits an imported SQL script, which arrives in chunks and may be very long, into statements. It allows the
 * same statements as a request, plus those with which a dump begins and ends its transaction and turns off foreign
 * keys.
 */
export function* loadedSegments(parts: Iterable<string>, dialect: Dialect): Generator<LoadedSegment> {
  const way = { source: 'load', dialect } as const
  let rest = ''
  let before = 0
  for (const part of parts) {
    const text = rest + part
    const end = yield* loadedFrom(text, before, { ...way, isLast: false })
    rest = text.slice(end)
    before += end
  }
  yield* loadedFrom(rest, before, way)
}

/**
 * Yields the complete statements, and returns the position of the unfinished last one. `before` is the offset of `text`
 * in the whole input.
 */
function* loadedFrom(text: string, before: number, way: ScanOptions): Generator<LoadedSegment, number> {
  const judged = judgedSegments(text, way)
  for (;;) {
    const { done, value } = judged.next()
    if (done === true) return value
    const { segment, verdict } = value
    const at = before + value.at
    if (verdict.refusal !== undefined) yield { segment: undefined, refusal: verdict.refusal, at }
    else if (segment !== undefined) yield { segment, refusal: undefined, at }
  }
}

/** Where statements come from: a request has a session, and an imported dump may contain its own BEGIN and COMMIT. */
type Source = 'request' | 'load'

interface ScanOptions {
  readonly source: Source
  readonly dialect: Dialect
  /** Whether this is the final chunk of the input. @default true */
  readonly isLast?: boolean
}

interface JudgedSegment {
  /** The statement that was checked. Undefined if the verdict is about the text as a whole. */
  readonly segment: SqlSegment | undefined
  readonly verdict: Omit<Verdict, 'traits'>
  /** Where the statement begins. */
  readonly at: number
}

/**
 * Yields each statement with its verdict. Returns the position of the last statement if it may continue in the next
 * chunk.
 */
function* judgedSegments(
  sql: string,
  { source, dialect, isLast = true }: ScanOptions,
): Generator<JudgedSegment, number> {
  if (sql.includes('\0')) {
    const refusal = 'SQL text must not contain a NUL character'
    yield { segment: undefined, verdict: { refusal }, at: sql.indexOf('\0') }
    return sql.length
  }
  const tokens = new SqlTokens(sql)
  const names = new NameWatch(sql, dialect)
  let from = 0
  let at = 0
  let scan = new SegmentScan(source, dialect)
  const ends = dialect !== 'old' ? new StatementEnd() : undefined
  let end = ends?.find(sql, 0)
  for (let more = true; more; ) {
    if (end === -1 && !isLast) break // rescanned with the next chunk
    more = tokens.next()
    if (more) {
      names.see(tokens)
      const isEnd = end === undefined ? scan.endsAt(tokens) : end >= 0 && tokens.end >= end
      // Only a separate semicolon token ends the statement. One inside a token, as in the Tcl placeholder $a(;), does
      // not.
      if (!isEnd || !tokens.isSymbol(SEMICOLON)) {
        if (scan.isEmpty) at = tokens.start
        scan.see(tokens)
      }
      if (!isEnd) continue
    }
    if (!more && !isLast) break
    if (!scan.isEmpty) {
      const verdict = scan.judge(names.takeStatistics())
      // Report forbidden names now, because an imported statement runs before the rest of the script is inspected.
      if (source === 'load') yield { segment: undefined, verdict: { refusal: names.refusal() }, at }
      yield { segment: { sql: sql.slice(from, tokens.end), ...verdict.traits }, verdict, at }
    }
    from = tokens.end
    end = ends?.find(sql, from)
    scan = new SegmentScan(source, dialect)
  }
  yield { segment: undefined, verdict: { refusal: names.refusal() }, at }
  return from
}

/**
 * The transaction control statements allowed in a dump. ROLLBACK and savepoints are excluded, because an import is only
 * ever rolled back as a whole.
 */
const LOADABLE_TRANSACTION_VERBS = new Set(['begin', 'commit', 'end'])
const TRANSACTION_VERBS = new Set(['begin', 'commit', 'end', 'rollback', 'savepoint', 'release'])
const SCHEMA_VERBS = new Set(['create', 'drop', 'alter', 'analyze', 'reindex', 'vacuum'])
const READ_VERBS = new Set(['select', 'values'])
const DATA_VERBS = new Set(['insert', 'replace', 'update', 'delete'])

/**
 * The number of leading tokens to inspect. The longest prefix needed is
 * `EXPLAIN QUERY PLAN CREATE UNIQUE INDEX IF NOT EXISTS schema . name`.
 */
const HEAD_LENGTH = 12

interface Verdict {
  readonly refusal?: string | undefined
  /** The reason for rejection at feature level 0, if it differs from `refusal`. */
  readonly refusalAtFirstLevel?: string | undefined
  readonly disallowedPragma?: string | undefined
  readonly traits: Omit<SqlSegment, 'sql'>
}

/** Scans one statement's tokens, collecting what is needed to classify or reject it. */
class SegmentScan {
  readonly #source: Source
  readonly #dialect: Dialect
  readonly #kinds: TokenKind[] = []
  readonly #names: string[] = []
  #trigger = false
  /**
   * How much of `; END` has just been seen. A trigger's body contains semicolons, so only the one after `; END` ends
   * the statement.
   */
  #bodyEnd: 'no' | 'semicolon' | 'end' = 'no'

  constructor(source: Source, dialect: Dialect) {
    this.#dialect = dialect
    this.#source = source
  }

  get isEmpty(): boolean {
    return this.#names.length === 0
  }

  /** Whether this token is the semicolon that ends the statement. */
  endsAt(token: SqlTokens): boolean {
    if (!token.isSymbol(SEMICOLON)) return false
    return !this.#trigger || this.#bodyEnd === 'end'
  }

  see(token: SqlTokens): void {
    if (this.#names.length < HEAD_LENGTH) {
      this.#kinds.push(token.kind)
      this.#names.push(token.end - token.start <= NAME_LENGTH_MAX ? token.name() : '')
      this.#trigger ||= this.#beginsTrigger()
    }
    if (!this.#trigger) return
    if (token.isSymbol(SEMICOLON)) this.#bodyEnd = 'semicolon'
    else if (this.#bodyEnd === 'semicolon' && token.kind === 'word' && token.name() === 'end') {
      this.#bodyEnd = 'end'
    } else this.#bodyEnd = 'no'
  }

  judge(mentionsStatistics: boolean): Verdict {
    const at = this.#verbAt()
    const verb = this.#word(at)
    const explain = at > 0
    const traits = (
      effect: SqlSegment['effect'],
      reshapes: boolean,
      session?: SessionUse,
    ): Verdict['traits'] => ({
      verb,
      explain,
      effect: explain ? 'read' : effect,
      reshapes,
      session: explain ? undefined : session,
    })
    const refuse = (refusal: string): Verdict => ({ refusal, traits: traits('write', false) })
    const inSession = (session: SessionUse, refusalAtFirstLevel: string): Verdict => ({
      refusalAtFirstLevel,
      traits: traits('write', false, session),
    })

    if (READ_VERBS.has(verb)) return { traits: traits('read', false) }
    // A write to the statistics tables counts as a schema change, because the planner reads them only once per
    // connection.
    if (DATA_VERBS.has(verb)) return { traits: traits('write', mentionsStatistics && !explain) }
    if (verb === 'pragma') return this.#judgePragma(at + 1, traits)
    if (TRANSACTION_VERBS.has(verb)) {
      if (this.#source === 'load') {
        if (LOADABLE_TRANSACTION_VERBS.has(verb)) return { traits: traits('write', false) }
        return refuse(
          `${verb.toUpperCase()} is not supported in what is loaded: that is done as a whole, or not at all`,
        )
      }
      return inSession(
        verb === 'savepoint' || verb === 'release' || this.#hasWord('to') ? 'savepoint' : 'transaction',
        `${verb.toUpperCase()} is not supported: use the transaction option to make a request all or nothing`,
      )
    }
    if (verb === 'attach' || verb === 'detach') {
      return refuse(`${verb.toUpperCase()} is not supported: a namespace is one database`)
    }
    if (verb === 'vacuum' && this.#hasWord('into')) {
      return refuse('VACUUM INTO is not supported: take a backup instead')
    }
    if (verb === 'create') {
      const misuse =
        this.#trigger && mentionsStatistics ? 'a trigger must not use the statistics tables' : undefined
      if (this.#isTemporary(at + 1)) {
        const refusal = 'temporary objects are not supported: they would exist on one replica only'
        if (this.#source === 'load') return refuse(refusal)
        return { ...inSession('temporary', refusal), refusal: misuse }
      }
      if (misuse !== undefined) return refuse(misuse)
    }
    if (SCHEMA_VERBS.has(verb)) return { traits: traits('write', true) }
    return { traits: traits('ask', mentionsStatistics) }
  }

  #judgePragma(
    at: number,
    traits: (effect: 'read' | 'write', reshapes: boolean) => Verdict['traits'],
  ): Verdict {
    const nameAt = this.#isSymbol(at + 1, '.') ? at + 2 : at
    const name = this.#names[nameAt]
    if (name === undefined) return { traits: traits('read', false) } // a syntax error that SQLite will report
    const hasValue = this.#isSymbol(nameAt + 1, '=') || this.#isSymbol(nameAt + 1, '(')
    const isLoadSetting = this.#source === 'load' && hasValue && name === 'foreign_keys'
    const hasSettings = this.#dialect === 'current' || this.#dialect === 'strict pragmas'
    const isTooNew = !hasSettings && name.startsWith('debros_')
    const use = isTooNew ? 'refused' : isLoadSetting ? 'write' : pragmaUse(name, hasValue)
    const refusal =
      use === 'refused' ? `PRAGMA ${name} is not supported${hasValue ? ' with a value' : ''}` : undefined
    const session =
      refusal === undefined || this.#source === 'load' ? undefined : pragmaSessionUse(name, hasValue)
    const value = session === 'setting' && this.#dialect === 'current' ? this.#names[nameAt + 2] : undefined
    return {
      refusal: session === undefined ? refusal : undefined,
      refusalAtFirstLevel: refusal,
      disallowedPragma: isDisallowedPragma(name, hasValue) ? name : undefined,
      // These traits apply even after EXPLAIN, because a PRAGMA takes effect while it is compiled.
      traits: { ...traits(use === 'read' ? 'read' : 'write', use !== 'read'), session, pragma: name, value },
    }
  }

  /** Returns the position of the statement's first keyword after any EXPLAIN [QUERY PLAN]. */
  #verbAt(): number {
    if (this.#word(0) !== 'explain') return 0
    return this.#word(1) === 'query' && this.#word(2) === 'plan' ? 3 : 1
  }

  #beginsTrigger(): boolean {
    const at = this.#verbAt()
    if (this.#word(at) !== 'create') return false
    const next = this.#word(at + 1)
    return (
      next === 'trigger' || ((next === 'temp' || next === 'temporary') && this.#word(at + 2) === 'trigger')
    )
  }

  /** Whether the statement creates a temporary object: `CREATE TEMP …` or `CREATE TABLE temp.…`. */
  #isTemporary(at: number): boolean {
    const first = this.#word(at)
    if (first === 'temp' || first === 'temporary') return true
    let nameAt = first === 'unique' || first === 'virtual' ? at + 2 : at + 1
    if (this.#word(nameAt) === 'if') nameAt += 3
    return this.#names[nameAt] === 'temp' && this.#isSymbol(nameAt + 1, '.')
  }

  /** The keyword at a position; "" if there is none. */
  #word(at: number): string {
    return this.#kinds[at] === 'word' ? (this.#names[at] as string) : ''
  }

  #isSymbol(at: number, symbol: string): boolean {
    return this.#kinds[at] === 'symbol' && this.#names[at] === symbol
  }

  #hasWord(word: string): boolean {
    return this.#names.some((name, at) => name === word && this.#kinds[at] === 'word')
  }
}

const FORBIDDEN_FUNCTIONS = new Set(['load_extension', 'fts3_tokenizer'])
const STATISTICS_TABLE = /^sqlite_stat\d/
/** No name that the filter looks for is longer than this. */
const NAME_LENGTH_MAX = 48

/**
 * What the scanner has just seen, which restricts the next token: the name of a function that must not be called, or of
 * a table that must not be given an argument.
 */
type Expectation = 'function' | 'own function' | 'argumentless' | 'argumentless('

/** Detects special function and table names anywhere in the SQL. */
class NameWatch {
  readonly #sql: string
  #refusal: string | undefined
  #statistics = false
  /** The restriction that the previous token puts on the next one, if any. */
  #before: Expectation | undefined
  #argumentless = false
  #namesArgument: boolean | undefined
  readonly #dialect: Dialect
  /** Computed on demand, because it takes another pass over the text. */
  #tableStrings: ReadonlySet<number> | undefined

  constructor(sql: string, dialect: Dialect) {
    this.#sql = sql
    this.#dialect = dialect
  }

  see(token: SqlTokens): void {
    const before = this.#before
    this.#before = undefined
    if (before !== undefined) this.#seeNext(token, before)
    if (token.kind === 'symbol' || token.kind === 'value' || token.kind === 'illegal') return
    const length = token.end - token.start
    if (length < 8 || length > NAME_LENGTH_MAX) return
    if (!this.#mayMatter(token)) return
    this.#judge(token)
  }

  /** Returns whether the statement that just ended names a `sqlite_stat` table, and resets that flag. */
  takeStatistics(): boolean {
    const statistics = this.#statistics
    this.#statistics = false
    return statistics
  }

  refusal(): string | undefined {
    this.#namesArgument ??= this.#argumentless ? namesIn(this.#sql).has('arg') : undefined
    if (this.#namesArgument === true) this.#refuse(`pragma_page_size must not be given an argument`)
    return this.#refusal
  }

  #mayMatter(token: SqlTokens): boolean {
    const code = this.#sql.charCodeAt(token.kind === 'word' ? token.start : token.start + 1) | 32
    return code === 112 || code === 115 || code === 108 || code === 102 // p, s, l, f
  }

  #judge(token: SqlTokens): void {
    const [name, kind] = [token.name(), token.kind]
    if (STATISTICS_TABLE.test(name)) this.#statistics = true
    if (kind !== 'string' && FORBIDDEN_FUNCTIONS.has(name)) this.#before = 'function'
    if (kind !== 'string' && name === CHANGE_FUNCTION) this.#before = 'own function'
    if (!name.startsWith('pragma_') || this.#isLiteral(token)) return
    const use = pragmaTableUse(name.slice('pragma_'.length), this.#dialect === 'current')
    if (use === 'refused') this.#refuse(`${name} is not supported`)
    if (use === 'argumentless') {
      this.#argumentless = true
      this.#before = 'argumentless'
    }
  }

  /** Whether the token is a string that names no table. If an extension uses it as a name, the authorizer decides. */
  #isLiteral({ kind, start }: SqlTokens): boolean {
    if (kind !== 'string' || this.#dialect !== 'current') return false
    this.#tableStrings ??= tableStrings(this.#sql)
    return !this.#tableStrings.has(start)
  }

  #seeNext(token: SqlTokens, before: Expectation): void {
    if (before === 'argumentless(') {
      if (!token.isSymbol(RIGHT_PARENTHESIS)) this.#refuse('pragma_page_size must not be given an argument')
    } else if (token.isSymbol(LEFT_PARENTHESIS)) {
      if (before === 'own function') this.#refuse(`${CHANGE_FUNCTION}() is not supported`)
      else if (before === 'function') this.#refuse('load_extension() and fts3_tokenizer() are not supported')
      else this.#before = 'argumentless('
    }
  }

  #refuse(reason: string): void {
    this.#refusal ??= reason
  }
}
