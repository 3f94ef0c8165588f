/**
 * SQL statements for the login tables of the `_system` database. They return the rows that nodes cache in memory. They
 * never return secrets, because results are retained for request deduplication.
 */
import {
  GRANTS_MAX,
  REFRESH_TOKEN_MS,
  REFRESH_TOKENS_MAX,
  SIGNING_KEY_MS,
  SIGNING_KEY_OVERLAP_MS,
  USED_NONCE_KEPT_MS,
} from '../limits.ts'
import {
  BY_LOGIN,
  GATEWAY_RESERVATION,
  GENERATION,
  GENERATION_COLUMNS,
  GRANT_COLUMNS,
  KEY_COLUMNS,
  LOGIN_CLAIM,
  NOW,
  OWNER_COLUMNS,
  SCHEMA,
  WALLET_KEY_COLUMNS,
} from '../statements.ts'
import type { SystemStatement } from '../system-database.ts'

/** The login tables. They are created with the first secret, so they exist before any login. */
export const LOGIN_SCHEMA: readonly SystemStatement[] = [
  `CREATE TABLE IF NOT EXISTS grants (
    namespace TEXT, grantee TEXT, granted TEXT NOT NULL, version INTEGER NOT NULL DEFAULT 1,
    PRIMARY KEY (namespace, grantee)
  ) STRICT, WITHOUT ROWID`,
  `CREATE TABLE IF NOT EXISTS wallet_keys (
    namespace TEXT, wallet TEXT, key_number INTEGER NOT NULL, PRIMARY KEY (namespace, wallet)
  ) STRICT, WITHOUT ROWID`,
  `CREATE TABLE IF NOT EXISTS secrets (
    secret_name TEXT PRIMARY KEY, value TEXT NOT NULL, created INTEGER NOT NULL
  ) STRICT, WITHOUT ROWID`,
  `CREATE TABLE IF NOT EXISTS used_nonces (
    nonce TEXT PRIMARY KEY, login TEXT NOT NULL, expires INTEGER NOT NULL
  ) STRICT, WITHOUT ROWID`,
  `CREATE TABLE IF NOT EXISTS refresh_tokens (
    token_hash BLOB PRIMARY KEY, namespace TEXT NOT NULL, wallet TEXT NOT NULL, subject TEXT NOT NULL,
    created INTEGER NOT NULL, expires INTEGER NOT NULL
  ) STRICT, WITHOUT ROWID`,
  'CREATE INDEX IF NOT EXISTS refresh_tokens_by_wallet ON refresh_tokens (namespace, wallet, created)',
  'CREATE INDEX IF NOT EXISTS refresh_tokens_by_end ON refresh_tokens (expires)',
].map((sql) => ({ sql, named: {} }))

/** A SQL condition: this login attempt is the one that consumed the nonce. */
const HAS_WON = 'EXISTS (SELECT 1 FROM used_nonces WHERE nonce = :nonce AND login = :login)'
/** A SQL condition that holds if the namespace is unclaimed: it has no owner, grants or API keys. */
const IS_FREE = `NOT EXISTS (SELECT 1 FROM owners WHERE namespace = :namespace)
  AND NOT EXISTS (SELECT 1 FROM grants WHERE namespace = :namespace)
  AND NOT EXISTS (SELECT 1 FROM keys WHERE namespace = :namespace)`

interface LoginValues {
  readonly nonce: string
  readonly expires: number
  /** Identifies this attempt. */
  readonly login: string
  readonly namespace: string
  readonly wallet: string
  readonly subject: string
  readonly tokenHash: Uint8Array
  /** The wallet that becomes the owner if the namespace is free. */
  readonly owner: string | null
  /** The rights that every wallet gets in the namespace if it has neither an owner nor grants. */
  readonly shared: string | null
}

/** The statements that record a login. They return a `login` row if the nonce was unused, and otherwise have no effect. */
export function logIn(values: LoginValues): readonly SystemStatement[] {
  const { nonce, expires, login, namespace, wallet, subject, tokenHash, owner, shared } = values
  return [
    { sql: `DELETE FROM used_nonces WHERE expires < ${NOW} - :kept`, named: { kept: USED_NONCE_KEPT_MS } },
    {
      sql: `INSERT INTO used_nonces (nonce, login, expires) SELECT :nonce, :login, :expires WHERE :expires > ${NOW}
        ON CONFLICT (nonce) DO NOTHING RETURNING login`,
      named: { nonce, login, expires },
    },
    {
      sql: `INSERT INTO owners (namespace, owner, claimed) SELECT :namespace, :owner, ${NOW}
        WHERE :owner IS NOT NULL AND ${HAS_WON} AND ${IS_FREE} RETURNING ${OWNER_COLUMNS}`,
      named: { nonce, login, namespace, owner },
    },
    {
      sql: `INSERT INTO grants (namespace, grantee, granted) SELECT :namespace, '${LOGIN_CLAIM}', '${BY_LOGIN}'
        WHERE changes() = 1 RETURNING ${GRANT_COLUMNS}`,
      named: { namespace },
    },
    {
      sql: `INSERT INTO grants (namespace, grantee, granted) SELECT :namespace, '*', :shared || '${BY_LOGIN}'
        WHERE :shared IS NOT NULL AND ${HAS_WON} AND NOT EXISTS (SELECT 1 FROM owners WHERE namespace = :namespace)
        AND NOT EXISTS (SELECT 1 FROM grants WHERE namespace = :namespace AND grantee <> '${GATEWAY_RESERVATION}')
        RETURNING ${GRANT_COLUMNS}`,
      named: { nonce, login, namespace, shared },
    },
    { sql: `DELETE FROM refresh_tokens WHERE expires < ${NOW}`, named: {} },
    {
      sql: `INSERT INTO refresh_tokens (token_hash, namespace, wallet, subject, created, expires)
        SELECT :tokenHash, :namespace, :wallet, :subject, ${NOW}, ${NOW} + :lifetime WHERE ${HAS_WON}`,
      named: { nonce, login, tokenHash, namespace, wallet, subject, lifetime: REFRESH_TOKEN_MS },
    },
    {
      sql: `DELETE FROM refresh_tokens WHERE token_hash IN (
          SELECT token_hash FROM refresh_tokens WHERE namespace = :namespace AND wallet = :wallet
          ORDER BY created DESC, token_hash LIMIT -1 OFFSET :max
        )`,
      named: { namespace, wallet, max: REFRESH_TOKENS_MAX },
    },
  ]
}

/** Keeps logins from claiming the namespace, unless it has an owner already. */
export function reserveNamespace(namespace: string): readonly SystemStatement[] {
  const sql = `INSERT INTO grants (namespace, grantee, granted) SELECT :namespace, '${GATEWAY_RESERVATION}', ''
    WHERE ${IS_FREE} RETURNING ${GRANT_COLUMNS}`
  return [...SCHEMA, ...LOGIN_SCHEMA, { sql, named: { namespace } }]
}

/** Revokes the refresh token with this hash, or all of a wallet's refresh tokens in the namespace. */
export function logOut(
  values: { readonly tokenHash: Uint8Array } | { readonly namespace: string; readonly wallet: string },
): readonly SystemStatement[] {
  const which =
    'tokenHash' in values ? 'token_hash = :tokenHash' : 'namespace = :namespace AND wallet = :wallet'
  return [{ sql: `DELETE FROM refresh_tokens WHERE ${which}`, named: values }]
}

/** Revokes the wallet's current API key, and makes the next one valid. */
export function replaceWalletKey(values: {
  readonly namespace: string
  readonly wallet: string
}): readonly SystemStatement[] {
  return [
    {
      sql: `INSERT INTO wallet_keys (namespace, wallet, key_number) VALUES (:namespace, :wallet, 2)
        ON CONFLICT (namespace, wallet) DO UPDATE SET key_number = key_number + 1
        RETURNING ${WALLET_KEY_COLUMNS}`,
      named: values,
    },
  ]
}

export function grantRights(values: {
  readonly namespace: string
  readonly grantee: string
  readonly granted: string
}): readonly SystemStatement[] {
  return [
    {
      sql: `INSERT INTO grants (namespace, grantee, granted) SELECT :namespace, :grantee, :granted
        WHERE EXISTS (SELECT 1 FROM grants WHERE namespace = :namespace AND grantee = :grantee)
          OR (SELECT count(*) FROM grants WHERE namespace = :namespace) < :max
        ON CONFLICT (namespace, grantee) DO UPDATE SET granted = excluded.granted, version = version + 1
        RETURNING ${GRANT_COLUMNS}`,
      named: { ...values, max: GRANTS_MAX },
    },
  ]
}

/**
 * The statements that confirm a wallet's claim to a namespace. They remove the {@link BY_LOGIN} suffix from the claim
 * and from all rights that the wallet has delegated, making them ordinary rights.
 */
export function confirmClaim(namespace: string): readonly SystemStatement[] {
  const unmark = (table: string, column: string, returning: string): SystemStatement => ({
    sql: `UPDATE ${table} SET ${column} = rtrim(${column}, '${BY_LOGIN}'), version = version + 1
      WHERE namespace = :namespace AND ${column} LIKE '%${BY_LOGIN}' RETURNING ${returning}`,
    named: { namespace },
  })
  return [unmark('grants', 'granted', GRANT_COLUMNS), unmark('keys', 'rights', KEY_COLUMNS)]
}

/** Stores a secret unless it exists. If several nodes race, the first write wins. */
export function keepSecret(values: {
  readonly name: string
  readonly value: string
}): readonly SystemStatement[] {
  return [
    ...SCHEMA,
    ...LOGIN_SCHEMA,
    {
      sql: `INSERT INTO secrets (secret_name, value, created) VALUES (:name, :value, ${NOW})
        ON CONFLICT (secret_name) DO NOTHING RETURNING secret_name`,
      named: values,
    },
  ]
}

/** Adds a signing key unless a recent one exists, and deletes obsolete signing keys. */
export function addSigningKey(values: {
  readonly name: string
  readonly value: string
}): readonly SystemStatement[] {
  const isSigningKey = `secret_name GLOB 'gw-*'`
  return [
    {
      sql: `DELETE FROM secrets WHERE ${isSigningKey} AND created < (
          SELECT max(created) FROM secrets WHERE ${isSigningKey} AND created < ${NOW} - :overlap
        )`,
      named: { overlap: SIGNING_KEY_OVERLAP_MS },
    },
    {
      sql: `INSERT INTO secrets (secret_name, value, created) SELECT :name, :value, ${NOW}
        WHERE NOT EXISTS (SELECT 1 FROM secrets WHERE ${isSigningKey} AND created > ${NOW} - :lifetime)
        ON CONFLICT (secret_name) DO NOTHING RETURNING secret_name`,
      named: { ...values, lifetime: SIGNING_KEY_MS },
    },
  ]
}

/** Replaces all secrets, begins their next generation, and revokes all refresh tokens. */
export function replaceSecrets(values: {
  readonly root: string
  readonly name: string
  readonly value: string
}): readonly SystemStatement[] {
  return [
    ...SCHEMA,
    ...LOGIN_SCHEMA,
    { sql: 'DELETE FROM refresh_tokens', named: {} },
    { sql: `DELETE FROM secrets WHERE secret_name <> '${GENERATION}'`, named: {} },
    { sql: `INSERT INTO secrets VALUES ('root', :root, ${NOW}), (:name, :value, ${NOW})`, named: values },
    {
      sql: `INSERT INTO secrets VALUES ('${GENERATION}', '1', ${NOW})
        ON CONFLICT (secret_name) DO UPDATE SET value = value + 1 RETURNING ${GENERATION_COLUMNS}`,
      named: {},
    },
  ]
}

export const READ_SECRETS = 'SELECT secret_name, value, created FROM secrets ORDER BY created, secret_name'

export const APPS_SCHEMA = {
  sql: `CREATE TABLE IF NOT EXISTS apps (
    namespace TEXT, app TEXT, app_name TEXT NOT NULL, public_key TEXT NOT NULL, created INTEGER NOT NULL,
    PRIMARY KEY (namespace, app)
  ) STRICT, WITHOUT ROWID`,
  named: {},
}
