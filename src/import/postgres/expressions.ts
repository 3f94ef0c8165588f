/**
 * Translates the expression of a CHECK, an index or a generated column, if it means the same in SQLite. Whatever is not
 * listed here is lost, such as LIKE, division, and the order of texts.
 *
 * The input is PostgreSQL's own normal form, in which constants have casts, and only built-in names are unqualified.
 */
import type { A_Const, A_Expr, FuncCall, Node, TypeCast } from 'libpg-query'
import { quoteIdentifier, quoteString } from '../../sql/portable/index.ts'
import type { PlannedColumn } from './columns.ts'
import { isNumeric } from './mapping.ts'
import { constant, rescaled, type Term, Untranslatable, unify, untranslatable } from './terms.ts'

export interface Translation {
  readonly sql: string
  /** The columns under `lower` or `upper`, which SQLite applies only to ASCII. */
  readonly folded: readonly PlannedColumn[]
}

/** This leaves a product twelve digits before the point. Beyond 64 bits, SQLite silently goes on in floats. */
const PRODUCT_SCALE_MAX = 6
const EQUALITY = ['=', '<>']
const ORDER = ['<', '<=', '>', '>=']
const OF_TEXT: ReadonlyMap<string, string> = new Map(
  Object.entries({ lower: 'lower', upper: 'upper', btrim: 'trim', ltrim: 'ltrim', rtrim: 'rtrim' }),
)
const LENGTH = ['length', 'char_length', 'character_length']
const CONNECTIVES = { AND_EXPR: ' AND ', OR_EXPR: ' OR ', NOT_EXPR: '' }

/** Undefined if SQLite has no equivalent. With `into`, the result is in that column's form. */
export async function translate(
  expression: string,
  columnNamed: (name: string) => PlannedColumn | undefined,
  into?: PlannedColumn,
): Promise<Translation | undefined> {
  // Loaded lazily, because many databases have no expression.
  const { parse } = await import('libpg-query')
  const [{ stmt } = {}] = (await parse(`SELECT ${expression}`)).stmts ?? []
  const [target] = (stmt && 'SelectStmt' in stmt && stmt.SelectStmt.targetList) || []
  const translator = new Translator(columnNamed)
  try {
    const term = translator.term(target && 'ResTarget' in target ? target.ResTarget.val : undefined)
    return { sql: (into ? assigned(term, into) : term).sql, folded: [...translator.folded] }
  } catch (error) {
    if (error instanceof Untranslatable) return undefined
    throw error
  }
}

function termOf(column: PlannedColumn): Term {
  const { mapping, base, hasLooseCollation, obstacles } = column
  // Values that have changed may no longer compare as they did.
  const kind = hasLooseCollation || obstacles.length > 0 ? 'other' : mapping.kind
  const { form, scale = 0 } = mapping
  const sql = quoteIdentifier(column.name)
  return {
    sql,
    kind,
    form,
    scale,
    isDecimal: isNumeric(column),
    isRounded: kind === 'real' && base !== 'float8',
  }
}

function assigned(term: Term, column: PlannedColumn): Term {
  const target = termOf(column)
  if (target.kind === 'integer')
    return term.kind === 'integer' ? rescaled(term, target.scale ?? 0) : untranslatable()
  return target.isRounded || target.kind === 'padded' ? untranslatable() : (unify([term, target])[0] as Term)
}

function namesOf(nodes: readonly Node[] = []): string {
  const names = nodes.map((node) => ('String' in node ? node.String.sval : untranslatable()))
  return names.join('.').replace(/^pg_catalog\./, '')
}

const truth = (sql: string): Term => ({ sql: `(${sql})`, kind: 'boolean' })
const listOf = (terms: readonly Term[], separator = ', '): string =>
  terms.map(({ sql }) => sql).join(separator)

class Translator {
  readonly folded = new Set<PlannedColumn>()
  readonly #columnNamed: (name: string) => PlannedColumn | undefined
  #foldDepth = 0

  constructor(columnNamed: (name: string) => PlannedColumn | undefined) {
    this.#columnNamed = columnNamed
  }

  term(node: Node = untranslatable()): Term {
    if ('ColumnRef' in node) {
      const column = this.#columnNamed(namesOf(node.ColumnRef.fields)) ?? untranslatable()
      if (this.#foldDepth > 0) this.folded.add(column)
      return termOf(column)
    }
    if ('A_Const' in node) return literal(node.A_Const)
    if ('TypeCast' in node) return this.#cast(node.TypeCast)
    if ('A_Expr' in node) return this.#operator(node.A_Expr)
    if ('FuncCall' in node) return this.#call(node.FuncCall)
    if ('BoolExpr' in node) {
      const { boolop = 'NOT_EXPR', args } = node.BoolExpr
      return truth(`${boolop === 'NOT_EXPR' ? 'NOT ' : ''}${listOf(this.#terms(args), CONNECTIVES[boolop])}`)
    }
    if ('NullTest' in node) {
      const { arg, nulltesttype = '' } = node.NullTest
      // A composite value is NULL if all of its fields are.
      if (arg && 'ColumnRef' in arg && this.#columnNamed(namesOf(arg.ColumnRef.fields))?.category === 'C')
        return untranslatable()
      return truth(`${this.term(arg).sql} ${nulltesttype.replaceAll('_', ' ')}`)
    }
    if ('BooleanTest' in node) {
      const test = node.BooleanTest.booltesttype?.replaceAll('_', ' ') ?? ''
      // By number, because TRUE may be a column's name.
      const sql = test.replace('TRUE', '1').replace('FALSE', '0').replace('UNKNOWN', 'NULL')
      return truth(`${this.term(node.BooleanTest.arg).sql} ${sql}`)
    }
    if ('CoalesceExpr' in node)
      return choice(this.#terms(node.CoalesceExpr.args), (all) => `coalesce(${listOf(all)})`)
    if (!('CaseExpr' in node) || node.CaseExpr.arg !== undefined) return untranslatable()
    const { args = [], defresult } = node.CaseExpr
    const cases = args.map((one) => ('CaseWhen' in one ? one.CaseWhen : untranslatable()))
    return choice([...cases.map(({ result }) => this.term(result)), this.term(defresult)], (results) => {
      const whens = cases.map(({ expr }, at) => `WHEN ${this.term(expr).sql} THEN ${results[at]?.sql}`)
      return `(CASE ${whens.join(' ')} ELSE ${results.at(-1)?.sql} END)`
    })
  }

  #terms(nodes: readonly Node[] = []): Term[] {
    return nodes.map((node) => this.term(node))
  }

  #cast({ arg, typeName = {} }: TypeCast): Term {
    if (typeName.typmods !== undefined || typeName.arrayBounds !== undefined) return untranslatable()
    const type = namesOf(typeName.names)
    if (arg && 'A_Const' in arg && arg.A_Const.sval) return constant(arg.A_Const.sval.sval ?? '', type)
    const term = this.term(arg)
    const { sql, kind, scale = 0, isDecimal } = term
    if (kind === 'null') return term
    if (type === 'text' || type === 'varchar') {
      // These results have no collation, as a text should.
      if (kind === 'padded') return { sql: `rtrim(${sql})`, kind: 'text' }
      if (kind === 'caseless' || (kind === 'integer' && !isDecimal))
        return { sql: `(${sql} || '')`, kind: 'text' }
      return kind === 'text' || kind === 'label' ? { sql, kind: 'text' } : untranslatable()
    }
    if (/^int[248]$/.test(type) && (kind === 'boolean' || (kind === 'integer' && scale === 0)))
      return { ...term, kind: 'integer', isDecimal: false }
    if (type === 'numeric' && kind === 'integer') return { ...term, isDecimal: true }
    if (type === 'numeric' && kind === 'real' && isDecimal) return term
    if (type !== 'float8' || (kind !== 'integer' && kind !== 'real')) return untranslatable()
    const [real = term] = unify([term, { sql: '', kind: 'real' }])
    return kind === 'real' ? term : { sql: `CAST(${real.sql} AS REAL)`, kind: 'real', literal: term.literal }
  }

  #operator({ kind, name, lexpr, rexpr }: A_Expr): Term {
    const operator = namesOf(name)
    const left = this.term(lexpr)
    if ((kind === 'AEXPR_OP_ANY' && operator === '=') || (kind === 'AEXPR_OP_ALL' && operator === '<>')) {
      const [first, ...rest] = unify([left, ...this.#elements(rexpr)])
      return truth(`${first?.sql} ${operator === '=' ? 'IN' : 'NOT IN'} (${listOf(rest)})`)
    }
    const both = [left, this.term(rexpr)]
    if (kind === 'AEXPR_DISTINCT' && operator === '=') return truth(listOf(unify(both), ' IS NOT '))
    if (kind === 'AEXPR_NULLIF' && operator === '=') return choice(both, (all) => `nullif(${listOf(all)})`)
    if (kind !== 'AEXPR_OP') return untranslatable()
    const areAll = (...kinds: string[]): boolean => both.every((term) => kinds.includes(term.kind))
    if (
      EQUALITY.includes(operator) ||
      (ORDER.includes(operator) && areAll('integer', 'real', 'time', 'boolean'))
    )
      return truth(listOf(unify(both), ` ${operator} `))
    if (operator === '||' && areAll('text')) return { sql: `(${listOf(both, ' || ')})`, kind: 'text' }
    // In binary, 0.1 + 0.2 is not 0.3.
    if (
      !['+', '-', '*'].includes(operator) ||
      !areAll('integer', 'real') ||
      both.some((term) => term.isRounded)
    )
      return untranslatable()
    const isDecimal = both.some((term) => term.isDecimal)
    if (operator !== '*' || !areAll('integer'))
      return { ...choice(both, (all) => `(${listOf(all, ` ${operator} `)})`), isDecimal }
    const scale = both.reduce((sum, term) => sum + (term.scale ?? 0), 0)
    if (scale > PRODUCT_SCALE_MAX) return untranslatable()
    return { sql: `(${listOf(both, ' * ')})`, kind: 'integer', scale, isDecimal }
  }

  #elements(node: Node = untranslatable()): Term[] {
    if ('A_ArrayExpr' in node) return this.#terms(node.A_ArrayExpr.elements)
    // As in `(ARRAY['a'::varchar])::text[]`.
    const isOfTexts = 'TypeCast' in node && namesOf(node.TypeCast.typeName?.names) === 'text'
    return isOfTexts ? this.#elements(node.TypeCast.arg) : untranslatable()
  }

  #call({ funcname, args, func_variadic: isVariadic }: FuncCall): Term {
    const name = isVariadic ? '' : namesOf(funcname)
    const folds = Number(name === 'lower' || name === 'upper')
    this.#foldDepth += folds
    const terms = this.#terms(args)
    this.#foldDepth -= folds
    if (name === 'num_nonnulls' || name === 'num_nulls') {
      const tests = terms.map(({ sql }) => `(${sql} IS ${name === 'num_nulls' ? '' : 'NOT '}NULL)`)
      return { sql: `(${tests.join(' + ')})`, kind: 'integer' }
    }
    const [first = untranslatable(), second] = terms
    if (name === 'round' && first.kind === 'integer' && /^\d+$/.test(second?.sql ?? '0'))
      return rescaled(first, Number(second?.sql ?? 0))
    if (second !== undefined) return untranslatable()
    if (name === 'abs' && (first.kind === 'integer' || first.kind === 'real'))
      return choice([first], () => `abs(${first.sql})`)
    if (first.kind !== 'text') return untranslatable()
    if (LENGTH.includes(name)) return { sql: `length(${first.sql})`, kind: 'integer' }
    return { sql: `${OF_TEXT.get(name) ?? untranslatable()}(${first.sql})`, kind: 'text' }
  }
}

/** A term whose value is of the same kind as its parts. */
function choice(parts: readonly Term[], write: (unified: readonly Term[]) => string): Term {
  const all = unify(parts)
  const { kind, scale, form } = all.find((term) => term.kind !== 'null') ?? untranslatable()
  // A function's result has lost the column's collation.
  if (kind === 'padded' || kind === 'caseless') return untranslatable()
  const [isRounded, isDecimal] = [all.some((term) => term.isRounded), all.some((term) => term.isDecimal)]
  return { sql: write(all), kind, scale, form, isRounded, isDecimal }
}

function literal({ ival, fval, boolval, sval, isnull }: A_Const): Term {
  if (isnull) return { sql: 'NULL', kind: 'null' }
  if (boolval) return { sql: boolval.boolval ? '1' : '0', kind: 'boolean' }
  if (sval) return { sql: quoteString(sval.sval ?? ''), kind: 'text' }
  return ival ? constant(`${ival.ival ?? 0}`, 'int4') : constant(fval?.fval ?? '', 'numeric')
}
