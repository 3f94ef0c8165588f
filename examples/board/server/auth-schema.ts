/** Better Auth's tables. Never give them rules: without one, debros denies end users all access. */
import { index, integer, sqliteTable, text } from 'drizzle-orm/sqlite-core'

const time = () => integer({ mode: 'timestamp_ms' })
const common = () => ({ id: text().primaryKey(), createdAt: time().notNull(), updatedAt: time().notNull() })

export const user = sqliteTable('auth_user', {
  ...common(),
  name: text().notNull(),
  email: text().notNull().unique(),
  emailVerified: integer({ mode: 'boolean' }).notNull(),
  image: text(),
})

export const session = sqliteTable(
  'auth_session',
  {
    ...common(),
    userId: text().notNull(),
    token: text().notNull().unique(),
    expiresAt: time().notNull(),
    ipAddress: text(),
    userAgent: text(),
  },
  (table) => [index('auth_session_user').on(table.userId)],
)

export const account = sqliteTable(
  'auth_account',
  {
    ...common(),
    userId: text().notNull(),
    accountId: text().notNull(),
    providerId: text().notNull(),
    accessToken: text(),
    refreshToken: text(),
    idToken: text(),
    accessTokenExpiresAt: time(),
    refreshTokenExpiresAt: time(),
    scope: text(),
    password: text(),
  },
  (table) => [index('auth_account_user').on(table.userId)],
)

export const verification = sqliteTable(
  'auth_verification',
  {
    ...common(),
    identifier: text().notNull(),
    value: text().notNull(),
    expiresAt: time().notNull(),
  },
  (table) => [index('auth_verification_identifier').on(table.identifier)],
)

export const jwks = sqliteTable('auth_jwks', {
  id: text().primaryKey(),
  publicKey: text().notNull(),
  privateKey: text().notNull(),
  createdAt: time().notNull(),
  expiresAt: time(),
  alg: text(),
  crv: text(),
})

export const rateLimit = sqliteTable('auth_rate_limit', {
  id: text().primaryKey(),
  key: text().notNull().unique(),
  count: integer().notNull(),
  lastRequest: integer().notNull(),
})
