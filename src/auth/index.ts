export { AccessCopy, type AccessRow, isAccessTable } from './access-copy.ts'
export { asLoggedIn, checkRules, readClaim, type TableAccess } from './check-rules.ts'
export { enforce } from './errors.ts'
export { CatchUp, CREDENTIALS } from './freshness.ts'
export { Identity } from './identity.ts'
export { CONFIGURED_KEY_NAME } from './keys/key-ring.ts'
export { Apps } from './login/apps.ts'
export { WalletLogin } from './login/wallet-login.ts'
export { NamespaceChanges } from './namespace-changes.ts'
export { EndUsers } from './oidc/end-users.ts'
export {
  isProviderName,
  type LoginProvider,
  type ResolvedProvider,
  readLoginProviders,
  resolveProviders,
} from './oidc/login-provider.ts'
export { fetchThrough } from './oidc/provider-keys.ts'
export { type Payer, payerFor, Quotas } from './quotas/quotas.ts'
export { addAuditEntry } from './statements.ts'
export type { SystemDatabaseComponents, SystemStatement } from './system-database.ts'
export { readSystem, SystemDatabase } from './system-database.ts'
export { changeLimits, exempt } from './tenants/stored-limits.ts'
export { type Tenant, WALLETS_DEFAULTS } from './tenants/tenants.ts'
export { Secrets } from './users/secrets.ts'
export { siteInNonce } from './wallets/nonces.ts'
export { parseWallet } from './wallets/wallet.ts'
