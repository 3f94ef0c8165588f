/**
 * A result normally holds REAL 1.0 and INTEGER 1 as the same number. The rows of a typed statement hold `TypedValue`s
 * instead. Only the console asks for them, so the public types of statements and results leave them out.
 */
import type { SqlStatement } from './sql-parameters.ts'

export function asTyped({ sql, positional, named }: SqlStatement): SqlStatement & { readonly isTyped: true } {
  return { sql, positional, named, isTyped: true }
}

export function isTyped(statement: object): boolean {
  return 'isTyped' in statement && statement.isTyped === true
}
