/** Recognizes Better Auth's tables by their columns, because an app chooses their names and casing. */
import type { Table } from './table-sql.ts'

const USER = ['id', 'name', 'email', 'emailVerified']
const OTHERS = [
  ['userId', 'token', 'expiresAt'],
  ['userId', 'accountId', 'providerId'],
  ['identifier', 'value', 'expiresAt'],
  ['publicKey', 'privateKey', 'createdAt'],
  ['key', 'count', 'lastRequest'],
]

/** The name of the column for a field, in camel case or snake case. */
export function columnFor({ columns }: Table, field: string): string | undefined {
  const fold = (name: string): string => name.replaceAll('_', '').toLowerCase()
  return columns.find(({ name }) => fold(name) === fold(field))?.name
}

export function isUserTable(table: Table): boolean {
  return !table.isView && USER.every((field) => columnFor(table, field))
}

export function isInternal(table: Table): boolean {
  const isSignIn = [USER, ...OTHERS].some((fields) => fields.every((field) => columnFor(table, field)))
  return isSignIn || /^(?:debros_|__drizzle|_prisma)/i.test(table.name)
}
