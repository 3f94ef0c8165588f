import { type Bug, edit, unit } from './mutant.ts'
import { RESTRICTED_CALLERS_LEVEL } from './row-rules.ts'

const PEOPLE_TESTS = 'unit/auth/oidc/end-users'
const IDENTITY = 'src/auth/identity.ts'
const ENDED_KEYS_TESTS = 'unit/auth/ended-keys'
const REVOKED_TEST =
  'ended keys - a revoked key is refused, also if another member forwards the request, and its feeds end'
const LOGIN = 'src/auth/login/wallet-login.ts'
const REFRESH_TESTS = 'unit/auth/refresh'
const KEY_RING = 'src/auth/keys/key-ring.ts'
const KEY_RING_TESTS = 'unit/auth/keys/key-ring'
const KEY_WATCH = 'src/auth/watches.ts'
const KEY_WATCH_TESTS = 'unit/auth/key-watch'
const KEPT_TOPICS = 'src/pubsub/durable/durable-topics.ts'
const KEPT_TOPICS_TESTS = 'unit/pubsub/durable/durable-topics'
const STORAGE = 'src/services/kv/storage-service.ts'
const FORWARDED_TESTS = 'unit/cluster/log/forwarded-keys'

function forwardedTest(method: string): string {
  return `forwarded keys - ${method} is refused by a leader that knows that the key has ended`
}

/** Quiet ways to break docs/operating/security.md: R18 to R20. */
export const SECURITY: readonly Bug[] = [
  {
    id: 'R18',
    title: 'a key is accepted after its end',
    mutants: [
      {
        what: 'the leader is not asked again for a caller that came after the question',
        edits: [
          edit(
            'src/auth/freshness.ts',
            '    await this.#asking?.catch(() => {}) // a request already in flight may miss the newest credentials\n',
            '',
          ),
        ],
        caughtBy: [
          unit('unit/auth/catch-up', 'newest - an answer only serves those who came before the question'),
        ],
      },
      {
        what: 'a node vouches for keys from the answer of the leader on, not from the question',
        edits: [
          edit(
            'src/auth/freshness.ts',
            'this.#heardMs = Math.max(this.#heardMs ?? askedMs, askedMs)',
            'this.#heardMs = this.#components.clock.now()',
          ),
        ],
        caughtBy: [
          unit(
            'unit/auth/freshness',
            'vouching - the time counts from the question, because the answer may be older than it arrives',
          ),
        ],
      },
      {
        what: 'a key lives longer because it was replaced',
        edits: [
          edit(
            'src/auth/statements.ts',
            'SET expires = min(ifnull(expires, ',
            'SET expires = max(ifnull(expires, ',
          ),
        ],
        caughtBy: [
          unit(
            'unit/auth/statements',
            'key statements - a replaced key ends after the overlap, and never later than it would have',
          ),
        ],
      },
      {
        what: 'what a revoked key began goes on',
        edits: [
          edit(
            IDENTITY,
            'for (const id of this.ring.learn(results)) this.#watch.look(id)',
            'this.ring.learn(results)',
          ),
        ],
        caughtBy: [unit(ENDED_KEYS_TESTS, REVOKED_TEST)],
      },
      {
        what: 'the leader does not check the key of a forwarded request again',
        edits: [
          edit(
            IDENTITY,
            `    await this.find(principal.id)
    const validity = this.validity(principal.id, principal.generation)
    if ('ended' in validity) throw validity.ended
`,
            '    await this.find(principal.id)\n',
          ),
        ],
        caughtBy: [unit(ENDED_KEYS_TESTS, REVOKED_TEST)],
      },
      {
        what: 'the leader writes keys for callers whose own key has ended',
        edits: [edit(STORAGE, 'await checkKey(this.#components.identity, head)', '')],
        caughtBy: [unit(FORWARDED_TESTS, forwardedTest('kv/write'))],
      },
      {
        what: 'the leader reads keys for callers whose own key has ended',
        edits: [edit(STORAGE, 'await checkKey(this.#components.identity, caller)', '')],
        caughtBy: [unit(FORWARDED_TESTS, forwardedTest('kv/read'))],
      },
      {
        what: 'the leader publishes messages for callers whose key has ended',
        edits: [edit(KEPT_TOPICS, 'await checkKey(this.#components.identity, head)', '')],
        caughtBy: [unit(FORWARDED_TESTS, forwardedTest('topics/write'))],
      },
      {
        what: "keys expire by the node's own clock alone",
        edits: [edit(IDENTITY, 'Math.max(Date.now(), this.#components.logTimeMs())', 'Date.now()')],
        caughtBy: [
          unit(ENDED_KEYS_TESTS, 'ended keys - a key expires even if the clock of this node is behind'),
        ],
      },
      {
        what: 'a signed login can be used by somebody else at the same time',
        edits: [
          edit(LOGIN, 'if (!written.some((result) => hasValue(result, login))) throw nonceInvalid()', ''),
        ],
        caughtBy: [
          unit(
            'unit/auth/nonce-once',
            'login - of two uses of one signature at the same time, only the first counts',
          ),
        ],
      },
      {
        what: 'a refresh token works at nodes that have not heard of its end',
        edits: [
          edit(LOGIN, '    await catchUp.applied(limitsOf(options))\n    const sql =', '    const sql ='),
        ],
        caughtBy: [
          unit(
            REFRESH_TESTS,
            'refresh tokens - one that was revoked through another node is refused at once',
          ),
        ],
      },
      {
        what: 'a refresh token gives access to the namespace that is asked for',
        edits: [edit(LOGIN, 'row === undefined || isOther || ', 'row === undefined || ')],
        caughtBy: [
          unit(
            REFRESH_TESTS,
            'refresh tokens - one that has expired, or is for another namespace, is refused',
          ),
        ],
      },
      {
        what: 'what a key began goes on when its end is brought forward',
        edits: [edit(KEY_WATCH, 'watched.timer = setTimeout(', 'watched.timer ??= setTimeout(')],
        caughtBy: [
          unit(
            KEY_WATCH_TESTS,
            'key watch - what a key began ends with it, also if its end is brought forward',
          ),
        ],
      },
      {
        what: 'the first answer to a repeated request brings back rights that were taken away',
        edits: [edit(KEY_RING, 'if (version <= (grants.get(grantee)?.version ?? 0)) return', '')],
        caughtBy: [
          unit(KEY_RING_TESTS, 'key ring - an old result does not bring back rights that were taken away'),
        ],
      },
      {
        what: 'the first answer to a repeated request brings back the revoked key of a wallet',
        edits: [edit(KEY_RING, 'if (number <= old) return []', 'if (number === old) return []')],
        caughtBy: [
          unit(
            KEY_RING_TESTS,
            "key ring - an old result does not bring back a wallet's revoked key, and all older ones end",
          ),
        ],
      },
    ],
  },
  {
    id: 'R19',
    title: 'a publisher removes messages of a kept topic',
    mutants: [
      {
        what: 'a publisher can lower the limit in bytes',
        edits: [edit(KEPT_TOPICS, ' || next.bytes < bytes', '')],
        caughtBy: [
          unit(
            KEPT_TOPICS_TESTS,
            'kept topics - publishers can keep more, but not less: fewer bytes, but more messages',
          ),
        ],
      },
      {
        what: 'a publisher can set a limit in time where there was none',
        edits: [edit(KEPT_TOPICS, 'ageMs = Number.POSITIVE_INFINITY, bytes }', 'ageMs = 0, bytes }')],
        caughtBy: [
          unit(
            KEPT_TOPICS_TESTS,
            'kept topics - publishers can keep more, but not less: no longer for any time',
          ),
        ],
      },
    ],
  },
  {
    id: 'R20',
    title: 'the ways in, or the secrets, are not protected',
    mutants: [
      {
        what: 'pages may call whose origin begins like the allowed one',
        edits: [
          edit(
            'src/server/http/origin.ts',
            'origin === allowOrigin) return',
            "origin.startsWith(allowOrigin ?? ' ')) return",
          ),
        ],
        caughtBy: [
          unit(
            'unit/server/http/origin',
            'origin - pages of "https://app.example.evil.example" are not those of the allowed one',
          ),
        ],
      },
      {
        what: 'an I/O worker serves any web page once it has served a program at the same address',
        edits: [edit('src/server/workers/rqlite-api.ts', 'headers.origin !== undefined || ', '')],
        caughtBy: [
          unit(
            'unit/server/workers/rqlite-api',
            'rqlite API in a worker - requests of web pages are always checked by the main thread',
          ),
        ],
      },
      {
        what: 'an I/O worker serves a forwarded caller once it has served a local one',
        edits: [edit('src/server/workers/rqlite-api.ts', '    isProxied(headers),\n', '')],
        caughtBy: [
          unit(
            'unit/server/workers/rqlite-api',
            'rqlite API in a worker - a forwarded caller is not taken for the local one at its address',
          ),
        ],
      },
      {
        what: 'the HTTP API takes a proxy on loopback for a local caller',
        edits: [edit('src/server/rqlite/server.ts', ' && !isProxied(headers)', '')],
        caughtBy: [
          unit('cluster/remote-callers', 'without users - a forwarded caller needs the generated operator'),
        ],
      },
      {
        what: 'a host name that ends in localhost counts as this machine',
        edits: [
          edit('src/server/http/origin.ts', '/^(?:.*\\.)?localhost$/.test(name)', '/localhost$/.test(name)'),
        ],
        caughtBy: [
          unit('unit/server/http/origin', 'host - "notlocalhost:5001" is not a name of this machine'),
        ],
      },
      {
        what: 'a node that verifies only clients admits those without a certificate',
        edits: [
          edit(
            'src/p2p/certificates/certificate-guard.ts',
            'if (this.#init.noVerify === true && !this.#verifiesClients) return true',
            'if (this.#init.noVerify === true) return true',
          ),
        ],
        caughtBy: [
          unit('unit/p2p/certificates', 'clients are verified - also by a node that verifies nothing else'),
        ],
      },
      {
        what: 'a login for one namespace counts in all',
        edits: [
          edit(
            'src/api/access/decide.ts',
            'if (login.namespace !== resource.namespace) {',
            "if (login.namespace === '') {",
          ),
        ],
        caughtBy: [unit('unit/api/access/decide', 'rights of the owner of another namespace')],
      },
      {
        what: 'a login for any app of the provider counts for this one',
        edits: [
          edit(
            'src/auth/oidc/end-users.ts',
            "named.some((one) => typeof one === 'string' && audience.includes(one))",
            'named.length > 0',
          ),
        ],
        caughtBy: [unit(PEOPLE_TESTS, 'a token that is for another app - is refused')],
      },
      {
        what: 'the keys of a login provider can come over a connection that anybody can change',
        edits: [
          edit(
            'src/auth/oidc/provider-keys.ts',
            "(uri.startsWith('http:') && issuer.startsWith('http:'))",
            "uri.startsWith('http:')",
          ),
        ],
        caughtBy: [unit(PEOPLE_TESTS, 'a discovery document with keys without HTTPS - is not used')],
      },
      {
        what: 'other users of the machine can read the log',
        edits: [
          edit(
            'src/raft/log/segments/disk-files.ts',
            'await open(temporary, openFlags, 0o600)',
            'await open(temporary, openFlags)',
          ),
        ],
        caughtBy: [unit('unit/raft/log/private-files', 'log files - only the owner can read them')],
      },
      {
        what: 'refresh tokens are stored as they are',
        edits: [edit(LOGIN, "return hash('sha256', token, 'buffer')", 'return Buffer.from(token)')],
        caughtBy: [unit(REFRESH_TESTS, 'refresh tokens - the database only knows their hashes')],
      },
      {
        what: "a wallet's concurrent change undoes the operator's lower limit",
        edits: [edit('src/auth/tenants/stored-limits.ts', "'WHERE excluded.amount < amount'", "''")],
        caughtBy: [
          unit(
            'cluster/namespace-limits',
            'limits - a wallet that has claimed a namespace, and its keys, can only lower them',
          ),
        ],
      },
      {
        what: 'the shell sends a namespace such as ".." unchecked, which the URL resolves to default',
        edits: [edit('src/cli/http/endpoint.ts', 'checkNamespace(this.namespace)', 'this.namespace')],
        caughtBy: [
          unit(
            'cluster/namespace-tools',
            'shell - after a failed switch, nothing runs in the wrong namespace',
          ),
        ],
      },
      ...RESTRICTED_CALLERS_LEVEL,
    ],
  },
]
