/** Limits of API keys. What one key may contain is in `api/access/rights.ts`. */

/** Valid keys in one namespace. */
export const KEYS_MAX = 10_000
/** The maximum number of revoked and expired API keys that stay listed per namespace. */
export const ENDED_KEYS_MAX = 1_000
/** How long revoked and expired keys stay listed. */
export const ENDED_KEY_KEPT_MS = 90 * 24 * 60 * 60 * 1_000
/** How long a rotated key stays valid by default. */
export const KEY_OVERLAP_MS = 24 * 60 * 60 * 1_000
/** When a caller rotates the API key that it is using, the old key stays valid for at least this long. */
export const KEY_OVERLAP_MIN_MS = 10_000
/** How often a node records which keys were used. */
export const KEY_USES_WRITTEN_MS = 5 * 60 * 1_000
/** The minimum interval between updates of an API key's last-use time. */
export const KEY_USE_PRECISION_MS = 60 * 60 * 1_000
/** How long a node without a leader still trusts the keys and tokens that it has accepted. */
export const LEADERLESS_MS = 60_000

/** How long a login nonce is valid, and so how long a wallet has to sign it. */
export const NONCE_MS = 5 * 60 * 1_000
/** How long a used nonce is retained after it expires, to allow for clock skew between leaders. */
export const USED_NONCE_KEPT_MS = 60 * 60 * 1_000
export const ACCESS_TOKEN_MS = 15 * 60 * 1_000
/** How much the clocks of nodes that verify a token may differ. */
export const TOKEN_SKEW_MS = 60 * 1_000
export const REFRESH_TOKEN_MS = 30 * 24 * 60 * 60 * 1_000
/** The maximum number of refresh tokens per wallet and namespace. Beyond it, the oldest is evicted. */
export const REFRESH_TOKENS_MAX = 100
/** How long a key signs tokens before a new one replaces it. */
export const SIGNING_KEY_MS = 30 * 24 * 60 * 60 * 1_000
/** How long a new key is published before it signs, because verifiers cache the list of keys. */
export const SIGNING_KEY_ANNOUNCED_MS = 60 * 60 * 1_000
/** How long a replaced signing key stays published. */
export const SIGNING_KEY_OVERLAP_MS = 24 * 60 * 60 * 1_000
/** The maximum number of wallets with an individual grant in one namespace. */
export const GRANTS_MAX = 10_000
/** Apps registered in one namespace. */
export const APPS_MAX = 1_000
/** The maximum length of an app's name or public key, in characters. */
export const APP_TEXT_LENGTH_MAX = 256
/** Logins that one address (or IPv6 /64 network) may make in a burst. */
export const LOGINS_AT_ONCE = 200
/** The refill interval of the login rate limit: each address regains one login per interval. */
export const LOGINS_REGAINED_MS = 5_000
/** The maximum number of addresses that the login rate limiter tracks. */
export const LOGIN_ADDRESSES = 10_000
/** The maximum number of audit log entries across all namespaces. Beyond it, the oldest are deleted. */
export const AUDIT_ENTRIES_MAX = 10_000
/** The maximum number of audit log entries shown at a time. */
export const AUDIT_ENTRIES_SHOWN = 200
