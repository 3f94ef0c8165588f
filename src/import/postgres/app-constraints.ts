/**
 * Finds what PostgreSQL enforces, and the app's schema does not. Two dialects' expressions cannot be proven equal, so a
 * CHECK or a computed key counts as present if the app has one on the same columns. Enums are left to the app.
 */
import { foldCase } from '../../sql/portable/index.ts'
import type { AppTable, AppUnique } from './app-schema.ts'
import { ACTIONS, type SourceConstraint, type SourceIndex } from './catalog.ts'
import { columnsAt } from './columns.ts'
import type { NamedTable, Planning } from './plan-notes.ts'

const LACKS = "the app's schema lacks"

/** PostgreSQL prints expressions in a normal form. */
const FOLDS = /\b(?:lower|upper)\(/

export async function checkConstraints(
  planning: Planning,
  table: NamedTable,
  target: AppTable,
): Promise<void> {
  const { catalog, notes } = planning
  const { oid, reference } = table.source
  const namesAt = (numbers: readonly number[]): string[] => namesIn(planning, oid, numbers)
  const checkFolding = async (
    subject: SourceIndex | SourceConstraint,
    numbers: readonly number[],
  ): Promise<void> => {
    const texts = columnsAt(table, numbers).filter(({ category }) => category === 'S')
    const unfolded = FOLDS.test(subject.definition) ? await notes.unfolded(table, texts) : undefined
    if (unfolded !== undefined)
      notes.stop('lost-constraints', subject.name, `the app has it, but ${unfolded}`)
  }

  for (const { name, isRequired, isGenerated, isComputed, expression } of table.columns) {
    const subject = { name: `${table.name}.${name}`, definition: '' }
    const into = target.columns.find((column) => foldCase(column.name) === foldCase(name))
    if (isRequired && !into?.isRequired) notes.lose('NOT NULL', subject, `${LACKS} NOT NULL`)
    if (isGenerated && !isComputed)
      notes.lose('generated column', subject, `${LACKS} GENERATED ALWAYS AS (${expression})`)
  }

  for (const index of catalog.indexes.filter((one) => one.table === oid && one.isUnique)) {
    if (!target.uniques.some((unique) => covers(unique, index, namesAt)))
      notes.lose('unique index', index, `${LACKS} ${index.definition}`)
    else if (index.hasEqualNulls || index.hasLooseCollation)
      notes.lose('NULLS NOT DISTINCT or collation of a unique key', index)
    else await checkFolding(index, index.mentions)
    notes.checkTextualKey(table, index)
  }

  const checks = [...target.checks]
  const isPresent = (constraint: SourceConstraint): boolean => {
    const { kind, columns } = constraint
    const names = namesAt(columns)
    if (kind === 'n')
      return target.columns.some((one) => one.isRequired && names.includes(foldCase(one.name)))
    if (kind === 'f') return hasForeignKey(planning, target, constraint)
    // Each of the app's CHECKs stands for one of the source's.
    const at = kind === 'x' ? -1 : checks.findIndex((check) => isSame(check, names))
    return at >= 0 && checks.splice(at, 1).length > 0
  }
  for (const constraint of catalog.constraints.filter((one) => one.table === oid)) {
    const clause = constraint.definition.replace(`ALTER TABLE ${reference} ADD `, '')
    if (isPresent(constraint)) await checkFolding(constraint, constraint.columns)
    else notes.lose('constraint', constraint, `${LACKS} ${clause}`)
  }
}

/** In lower case, and in the order of `numbers`. */
function namesIn({ catalog }: Planning, oid: number, numbers: readonly number[]): string[] {
  const columns = catalog.columns.filter(({ table }) => table === oid)
  return numbers.flatMap((at) =>
    columns.filter(({ number }) => number === at).map(({ name }) => foldCase(name)),
  )
}

function hasForeignKey(planning: Planning, target: AppTable, constraint: SourceConstraint): boolean {
  const { table, parent, columns, parentColumns, onUpdate, onDelete } = constraint
  if (!constraint.isPlain || constraint.isFullMatch || (constraint.isDeferred && !target.hasDeferredKeys))
    return false
  const to = namesIn(planning, parent, parentColumns)
  const pairs = namesIn(planning, table, columns).map((name, at) => `${name} ${to[at]}`)
  return target.foreignKeys.some(
    (key) =>
      key.parent === foldCase(planning.tables.get(parent)?.name ?? '') &&
      isSame(key.pairs, pairs) &&
      effectOf(key.onUpdate) === effectOf(ACTIONS[onUpdate]) &&
      effectOf(key.onDelete) === effectOf(ACTIONS[onDelete]),
  )
}

/** Whether the app's key rejects at least what the source's index does. */
function covers(
  unique: AppUnique,
  index: SourceIndex,
  namesAt: (numbers: readonly number[]) => string[],
): boolean {
  const [plain, all] = [namesAt(index.columns), namesAt([...index.columns, ...index.mentions])]
  const isAlways = unique.conditions.length === 0
  if (!isAlways && (index.predicate === null || !unique.conditions.every((name) => all.includes(name))))
    return false
  // A key on `email` does not stand for one on `lower(email)`.
  const computable = index.columns.includes(0) ? all : plain
  return (
    unique.columns.every((name) => plain.includes(name)) &&
    unique.computed.every((name) => computable.includes(name))
  )
}

function effectOf(action: string | undefined): string {
  return action === undefined || action === 'RESTRICT' ? 'NO ACTION' : action
}

function isSame(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((name) => b.includes(name))
}
