/**
 * Finds what PostgreSQL enforces, and the app's schema does not. Two dialects' expressions cannot be proven equal, so a
 * CHECK or a computed key counts as present if the app has one on the same columns. Enums are left to the app.
 */
import { foldCase } from '../../sql/portable/index.ts'
import type { AppTable, AppUnique } from './app-schema.ts'
import { ACTIONS, type SourceConstraint, type SourceIndex } from './catalog.ts'
import type { NamedTable, Planning } from './plan-notes.ts'

const LACKS = "the app's schema lacks"

export function checkConstraints(
  { catalog, tables, notes }: Planning,
  table: NamedTable,
  target: AppTable,
): void {
  const { oid, reference } = table.source
  const own = catalog.columns.filter((column) => column.table === oid)
  const namesAt = (numbers: readonly number[]): string[] =>
    own.filter(({ number }) => numbers.includes(number)).map(({ name }) => foldCase(name))

  for (const { name, isRequired, isGenerated, expression } of table.columns) {
    const subject = { name: `${table.name}.${name}`, definition: '' }
    const into = target.columns.find((column) => foldCase(column.name) === foldCase(name))
    if (isRequired && !into?.isRequired) notes.lose('NOT NULL', subject, `${LACKS} NOT NULL`)
    if (isGenerated) notes.lose('generated column', subject, `${LACKS} GENERATED ALWAYS AS (${expression})`)
  }

  for (const index of catalog.indexes.filter((one) => one.table === oid)) {
    if (!index.isUnique) continue
    if (!target.uniques.some((unique) => covers(unique, index, namesAt)))
      notes.lose('unique index', index, `${LACKS} ${index.definition}`)
    else if (index.hasEqualNulls || index.hasLooseCollation)
      notes.lose('NULLS NOT DISTINCT or collation of a unique key', index)
  }

  const checks = [...target.checks]
  const isPresent = ({ kind, columns, parent, onDelete, isPlain }: SourceConstraint): boolean => {
    const names = namesAt(columns)
    if (kind === 'n')
      return target.columns.some((one) => one.isRequired && names.includes(foldCase(one.name)))
    if (kind === 'f')
      return target.foreignKeys.some(
        (key) =>
          isPlain &&
          key.parent === foldCase(tables.get(parent)?.name ?? '') &&
          isSame(key.columns, names) &&
          effectOf(key.onDelete) === effectOf(ACTIONS[onDelete]),
      )
    // Each of the app's CHECKs stands for one of the source's.
    const at = kind === 'x' ? -1 : checks.findIndex((check) => isSame(check, names))
    return at >= 0 && checks.splice(at, 1).length > 0
  }
  for (const constraint of catalog.constraints.filter((one) => one.table === oid && !isPresent(one)))
    notes.lose(
      'constraint',
      constraint,
      `${LACKS} ${constraint.definition.replace(`ALTER TABLE ${reference} ADD `, '')}`,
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
