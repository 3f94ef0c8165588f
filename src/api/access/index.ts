/** Principals and their rights. Servers use these definitions to authenticate callers, and services to authorize them. */
export * from './authorization.ts'
export * from './authorize.ts'
export * from './decide.ts'
export * from './principal.ts'
export * from './rate-limits.ts'
export * from './rights.ts'
export * from './strangers.ts'
export * from './users.ts'
