/**
 * Error codes are part of the API, and docs/reference/errors.md lists them. Each code that the source can give an error
 * has a row there, with the same outcome and retryability, unless its message says everything. There are no other rows.
 */
import { describe, expect, test } from 'vitest'
import { SETTING_PATHS, settingAt } from '../../src/node/config/index.ts'
import { documentedErrors, type ErrorFacts, errorClasses, madeErrors, passedOn } from './errors.ts'
import { documentText, sourceFiles } from './sources.ts'

const sources = sourceFiles().filter(({ path }) => !/^src\/(testing\/sim|wire\/generated)\//.test(path))
const classes = errorClasses(sources)
const made = madeErrors(sources, classes)
const documented = documentedErrors(documentText('docs/reference/errors.md'))

/**
 * The document says of all codes that it does not have: the message explains them, and nothing was changed. They are
 * API as well.
 */
const EXPLAINED_BY_MESSAGE = [
  'ALERT_NOT_SENT',
  'APP_INVALID',
  'ARGS_INVALID',
  'APP_LIMIT_REACHED',
  'ARCHIVE_DAMAGED',
  'ARCHIVE_MOMENT_MISSING',
  'ARCHIVE_TOO_LARGE',
  'AUTO_RESTORE_FAILED',
  'BACKUP_DIRECTORY_INVALID',
  'BACKUP_FILE_INVALID',
  'BACKUP_INVALID',
  'BACKUP_KEY_INVALID',
  'BACKUP_KEY_MISSING',
  'BOOT_REFUSED',
  'CLIENT_CONFIG_INVALID',
  'CLIENT_DISCONNECTED',
  'CLUSTER_SECRET_INVALID',
  'CLUSTER_SECRET_MISSING',
  'COMMAND_LINE_INVALID',
  'COMMAND_NOT_STARTED',
  'CONFIG_INVALID',
  'CONFIG_UNREADABLE',
  'CREDENTIALS_FILE_INVALID',
  'CREDENTIALS_FILE_UNREADABLE',
  'DATA_DIR_IN_USE',
  'DATA_DIR_MISMATCH',
  'DATA_DIR_UNREADABLE',
  'FEED_CURSOR_INVALID',
  'FEED_QUERY_FAILED',
  'FILE_NOT_WRITTEN',
  'GATEWAY_APP_MISSING',
  'GATEWAY_KEY_MISSING',
  'GATEWAY_METHOD_INVALID',
  'GATEWAY_NOT_ADMITTED',
  'GATEWAY_NOT_FOUND',
  'GATEWAY_ORIGIN_REFUSED',
  'GATEWAY_REQUEST_INVALID',
  'GATEWAY_ROW_MISSING',
  'GATEWAY_UNSUPPORTED',
  'GRANT_INVALID',
  'GRANT_LIMIT_REACHED',
  'HTTP_ADDRESS_IN_USE',
  'HTTP_BODY_TOO_LARGE',
  'HTTP_HEADERS_TOO_LARGE',
  'HTTP_LISTEN_FAILED',
  'HTTP_TLS_INVALID',
  'HTTP_TOO_SLOW',
  'IDENTITY_INVALID',
  'IDENTITY_NOT_WRITTEN',
  'IDENTITY_UNREADABLE',
  'INPUT_INVALID',
  'JOIN_ADDRESS_IS_HTTP',
  'JOIN_ADDRESS_MISSING',
  'JOIN_CLUSTER_MISMATCH',
  'JOIN_CLUSTER_OF_ONE',
  'JOIN_CLUSTER_RECOVERED',
  'JOIN_NOT_AUTHORIZED',
  'JOIN_SECRET_WRONG',
  'KEY_ENDED',
  'KEY_INVALID',
  'KEY_LIMIT_REACHED',
  'KEY_UNKNOWN',
  'KV_COMMAND_TOO_LARGE',
  'KV_CURSOR_INVALID',
  'KV_KEY_INVALID',
  'KV_LIMIT_INVALID',
  'KV_NOT_A_COUNTER',
  'KV_TOO_MANY_OPERATIONS',
  'KV_VALUE_TOO_LARGE',
  'LOAD_INVALID',
  'LOAD_TOO_LARGE',
  'LOGIN_MESSAGE_INVALID',
  'LOG_FILE_UNUSABLE',
  'NAMESPACE_INVALID',
  'NAMESPACE_NOT_FOUND',
  'NODE_ACCESS_DENIED',
  'NODE_INIT_INVALID',
  'NODE_UNKNOWN',
  'NOT_CONFIRMED',
  'CLUSTER_UP_FAILED',
  'CLUSTER_UP_REFUSED',
  'P2P_ADDRESS_INVALID',
  'P2P_ADDRESS_IN_USE',
  'P2P_CERTIFICATE_INVALID',
  'P2P_LISTEN_FAILED',
  'P2P_NOT_STARTED',
  'PEERS_FILE_INVALID',
  'PEER_ID_INVALID',
  'PEER_IS_MEMBER',
  'PEER_IS_SELF',
  'PORT_IN_USE',
  'PROXY_TARGET_PRIVATE',
  'PUBSUB_INVALID',
  'PUBSUB_NOT_KEPT',
  'RAFT_ENTRY_TOO_LARGE',
  'RAFT_SETTINGS_INVALID',
  'RECOVERY_REFUSED',
  'REFRESH_TOKEN_INVALID',
  'REPLICA_CLOSED',
  'REPLICA_FAILED',
  'REPLICA_PAGE_OUTDATED',
  'REPLICA_REMOVED',

  'REPLICA_TABLES_OTHER',
  'REPLICA_UNSUPPORTED',
  'REPLICA_VERSION_NEWER',
  'REPLICA_WORKER_FAILED',
  'REQUEST_INVALID',
  'RESTORE_REFUSED',
  'BRANCH_REFUSED',
  'RPC_FORBIDDEN',
  'RPC_REQUEST_TOO_LARGE',
  'RQLITED_REFUSED',
  'SERVICE_CONFIG_INVALID',
  'SHELL_FILE_INVALID',
  'SHELL_INPUT_INVALID',
  'SQLITE_CONSTRAINT',
  'SQLITE_CORRUPT',
  'SQL_DISALLOWED_PRAGMA',
  'SQL_IMAGE_INVALID',
  'SQL_REFUSED',
  'SQL_SCRATCH_FAILED',
  'TABLE_NOT_FOUND',
  'TEMPORARY_DIRECTORY_UNUSABLE',
  'TRANSFER_TARGET_INVALID',
  'WALLET_CONTRACT_UNSUPPORTED',
  'WALLET_INVALID',
  'WALLET_TRANSACTION_UNSUPPORTED',
]

/** Codes and constants of other projects that the source names. */
const FOREIGN = /^(?:SQLITE|AWS|WHEN|LEVEL|HPE|ERR|CERT|DEPTH_ZERO|SELF_SIGNED|UNABLE_TO)_|^INVALID_PURPOSE$/
/** The codes that libSQL's protocol has for statements. They are results, and never thrown. */
const OF_LIBSQL = ['SQL_PARSE_ERROR', 'SQL_NO_STATEMENT', 'SQL_MANY_STATEMENTS', 'ARGS_INVALID']
/** The environment variables of server code. */
const OF_APPS =
  /^(?:DEBROS_APP|DATABASE|TURSO)_(?:URL|KEY|DATABASE_URL|AUTH_TOKEN)$|^PROTOCOL_HEADER|NG_TRUST_PROXY_HEADERS$/

describe('this tree', () => {
  test('errors - the codes in the source are those in the document, and those that need no place there', () => {
    expect(made.size).toBeGreaterThan(50)
    expect([...documented.keys(), ...EXPLAINED_BY_MESSAGE].sort()).toEqual([...made.keys()].sort())
  })

  test('errors - outcome and retryability are as documented', () => {
    const others = EXPLAINED_BY_MESSAGE.map(
      (code) => [code, { outcome: 'not-applied', retry: 'no' }] as const,
    )
    expect(Object.fromEntries([...documented, ...others])).toEqual(Object.fromEntries(made))
  })

  test('errors - a code that is not a literal comes from another error', () => {
    expect(passedOn(sources, classes)).toEqual([
      'src/api/transaction.ts: error.code',
      'src/api/transaction.ts: cause.code',
      "src/api/transaction.ts: isOfStatement ? 'SQL_FAILED' : code",
      'src/base/calls.ts: code',
      'src/base/chosen-ids.ts: code',
      'src/cli/http/find-api.ts: cause.code',
      'src/cli/migrate/connection.ts: cause.code',
      'src/cli/migrate/connection.ts: code',
      'src/client/link/cluster-link.ts: code',
      'src/client/replica/local-replica.ts: problem.code',
      'src/client/replica/local-replica.ts: problem.code',
      'src/client/replica/local-replica.ts: code',
      'src/client/replica/open-tab.ts: data.code',
      'src/cluster/log/proposer.ts: cause.code',
      'src/cluster/membership/bootstrap.ts: refusal.code',
      'src/kv/machine/result-codec.ts: code',
      'src/pubsub/durable/durable-topics.ts: result.code',
      'src/raft/state-loss.ts: code',
      'src/server/client-protocol/client-session.ts: transient.code',
      'src/server/gateway/hrana/responses.ts: code',
      'src/services/batches/batch-service.ts: cause.code',
      'src/services/batches/connection.ts: error.code',
      'src/services/sql/database-service.ts: cause.code',
      'src/wire/errors.ts: code',
    ])
  })

  test('errors - every code that the source names exists', () => {
    const ofCommands = [
      'DEBROS_URL',
      'DEBROS_API_KEY',
      'DEBROS_USER',
      'DEBROS_DEPLOY_KEY',
      'DEBROS_NAMESPACE',
      'RQLITE_HOST',
      'RQLITE_NODES',
    ]
    const variables = new Set([...ofCommands, ...SETTING_PATHS.flatMap((path) => settingAt(path).env ?? [])])
    const named = sources.flatMap(({ path, text }) =>
      [...text.matchAll(/['`]([A-Z][A-Z\d]*(?:_[A-Z\d]+)+)['`]|^ {2}([A-Z][A-Z\d]*(?:_[A-Z\d]+)+): /gm)].map(
        ([, quoted, key]) => ({ path, code: quoted ?? key ?? '' }),
      ),
    )
    expect(named.length).toBeGreaterThan(made.size)
    const ofParser = /^AEXPR_|_EXPR$/ // PostgreSQL's
    const strange = named.filter(
      ({ code }) => !made.has(code) && !variables.has(code) && !FOREIGN.test(code) && !ofParser.test(code),
    )
    expect(strange.filter(({ code }) => !OF_LIBSQL.includes(code) && !OF_APPS.test(code))).toEqual([])
  })
})

describe('the check itself', () => {
  const file = (text: string) => [{ path: 'src/x.ts', text }]
  const facts = (text: string): ErrorFacts | undefined =>
    madeErrors(file(text), new Set(['DebrosError', 'SubError'])).get('A_B')

  test.each([
    // biome-ignore lint/suspicious/noTemplateCurlyInString: this is the code to be checked
    ["new DebrosError('A_B', `text (${why})`)", 'not-applied', 'no'],
    ["new DebrosError('A_B', text, { retryable: true, cause })", 'not-applied', 'yes'],
    ["new SubError(\n  'A_B',\n  text,\n  { outcome: 'unknown' },\n)", 'unknown', 'no'],
    ["new DebrosError('A_B', text, { outcome, retryable: outcome === 'not-applied' })", 'either', 'either'],
    [
      "new DebrosError('A_B', 'x')\nnew DebrosError('A_B', 'x', { retryable: true })",
      'not-applied',
      'either',
    ],
    ["super('A_B', text)", 'not-applied', 'no'],
    ["return { kind: 'invalid', code: 'A_B', message }", 'not-applied', 'no'],
    ["return { code: 'A_B', message, retryable: false, outcome: 'unknown' }", 'unknown', 'no'],
  ])('errors - %s', (text, outcome, retry) => {
    expect(facts(text)).toEqual({ outcome, retry })
  })

  test("errors - another project's error is not ours", () => {
    expect(facts("new TypeError('A_B')")).toBeUndefined()
    expect(facts("// new DebrosError('A_B', text)")).toBeUndefined()
  })

  test('errors - a code that is computed is found', () => {
    const text =
      'new DebrosError(codeOf(x), text)\nnew SubError(\n  problem.code,\n  text)\nnew SubError(all)'
    expect(passedOn(file(text), new Set(['DebrosError', 'SubError']))).toEqual([
      'src/x.ts: codeOf(x)',
      'src/x.ts: problem.code',
    ])
  })

  test('errors - subclasses of subclasses are found', () => {
    const text = 'class A extends DebrosError {}\nexport class B extends A {}\nclass C extends Error {}'
    expect([...errorClasses(file(text))].sort()).toEqual(['A', 'B', 'DebrosError'])
  })
})
