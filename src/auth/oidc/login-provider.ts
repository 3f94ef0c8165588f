/**
 * Settings of the OpenID Connect providers whose tokens count as logins, from options or a JSON file. A mistake could
 * admit unauthorized users, so unknown fields are errors.
 */
import { readFile } from 'node:fs/promises'
import { z } from 'zod'
import { RIGHTS, type Right } from '../../api/access/index.ts'
import {
  decodeText,
  errorMessage,
  expandEnvironment,
  isNamespace,
  parseWrittenJson,
  suggest,
} from '../../base/index.ts'
import { type Environment, invalid } from '../../base/system/index.ts'

export interface LoginProvider {
  /** The provider's short name. Do not change it later, because end users are stored as `name:subject`. */
  readonly name: string
  /** The issuer, exactly as in the discovery document. Multi-tenant Microsoft Entra ID has `{tenantid}` in it. */
  readonly issuer: string
  /** The tenants whose end users may log in, if the issuer is multi-tenant. These users are named `name:tenant:subject`. */
  readonly tenants?: 'any' | readonly string[]
  /** The namespace that the provider's end users can access. */
  readonly namespace: string
  /** The token's audience must be one of these values. */
  readonly audience?: string | readonly string[]
  /**
   * The accepted client ids, matched against the token's `azp`, `client_id` or `appid`. Use this for providers whose
   * tokens name no audience.
   */
  readonly azp?: string | readonly string[]
  /** Claims exposed to SQL. Use dots for nested fields: `realm_access.roles`. @default none */
  readonly claims?: readonly string[]
  /** Lets SQL read an address or number that the token calls unverified. @default false: that claim is NULL */
  readonly allow_unverified?: boolean
  /** Claims that must have this value, or contain it if they are lists. @default none */
  readonly require?: Readonly<Record<string, string | number | boolean>>
  /** The rights of end users who have no explicit grant. Must not include `admin`. @default nothing */
  readonly rights?: readonly Right[]
  /** URL of the provider's signing keys. @default from the discovery document */
  readonly jwks_uri?: string
}

/** Names reserved for other kinds of callers. */
const TAKEN = ['user', 'wallet', 'key', 'node', 'anonymous', 'everybody', 'person', 'role', 'group']
const CLAIMS_MAX = 16

/** The placeholder for the tenant id in a multi-tenant issuer URL. */
export const TENANT = '{tenantid}'
export const TENANT_ID = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/

const text = () => z.string({ error: 'must be text' }).min(1, { error: 'must not be empty' })
const texts = () =>
  z
    .union([text(), z.array(text()).min(1)], { error: 'must be a string or a list of strings' })
    .transform((value) => (typeof value === 'string' ? [value] : value))
const url = () =>
  text().refine((value) => /^https?:\/\/[^/?#@{]+(?:[/?][^#]*)?$/.test(value) && URL.canParse(value), {
    error: 'must be an http or https URL',
  })

const MEMBERS = {
  name: text()
    .regex(/^[a-z][a-z0-9_-]{0,31}$/, { error: 'must be up to 32 small letters, digits, "_" or "-"' })
    .refine((value) => !TAKEN.includes(value), { error: 'is taken by other callers; choose another one' }),
  issuer: url().refine((value) => !value.includes('?'), { error: 'must be a URL without a query' }),
  tenants: z
    .union([z.literal('any'), z.array(z.string().toLowerCase().regex(TENANT_ID)).min(1)], {
      error: 'must be "any" or a list of tenant ids (GUIDs)',
    })
    .optional(),
  namespace: text().refine(isNamespace, { error: 'is not a namespace' }),
  audience: texts().optional(),
  azp: texts().optional(),
  claims: z
    .array(text(), { error: 'must be a list of texts' })
    .max(CLAIMS_MAX, { error: `may have ${CLAIMS_MAX} entries` })
    .default([]),
  allow_unverified: z.boolean({ error: 'must be true or false' }).optional(),
  require: z
    .record(z.string(), z.union([z.string(), z.number(), z.boolean()]), {
      error: 'must be an object of texts, numbers and booleans',
    })
    .default({}),
  rights: z
    .array(z.enum(RIGHTS, { error: `may have ${RIGHTS.filter((right) => right !== 'admin').join(', ')}` }))
    .refine((rights) => !rights.includes('admin'), {
      error: 'must not have "admin": grant that right to individual end users',
    })
    .default([]),
  jwks_uri: url().optional(),
}

const SCHEMA = z.array(
  z
    .strictObject(MEMBERS, {
      error: ({ code, keys = [] }) =>
        code === 'unrecognized_keys' ? (keys as string[]).map(unknownName).join('; ') : 'must be an object',
    })
    .refine(({ audience, azp }) => audience !== undefined || azp !== undefined, {
      error: 'needs "audience", or everybody with a login for another app of the provider would get in',
    })
    .refine(({ issuer, tenants }) => issuer.includes(TENANT) === (tenants !== undefined), {
      error: `needs both ${TENANT} in "issuer" and "tenants" (a list of tenant ids, or "any"), or neither`,
    }),
  { error: 'it must be a list of providers' },
)

export type ResolvedProvider = z.output<typeof SCHEMA>[number]

const WHAT = 'login providers'

function unknownName(name: string): string {
  const meant = suggest(name, Object.keys(MEMBERS))
  return `has an unknown name, ${JSON.stringify(name)}${meant === undefined ? '' : `; did you mean "${meant}"?`}`
}

/** Reads the providers' settings from a file. Throws `SERVICE_CONFIG_INVALID` if it is invalid or unreadable. */
export async function readLoginProviders(path: string, env: Environment): Promise<readonly LoginProvider[]> {
  let text: string
  try {
    text = decodeText(await readFile(path))
  } catch (error) {
    throw invalid(WHAT, errorMessage(error))
  }
  return resolveProviders(expandEnvironment(text, env))
}

/** Validates providers' settings, given as a list or as JSON. Throws `SERVICE_CONFIG_INVALID`. */
export function resolveProviders(given: string | readonly LoginProvider[]): readonly ResolvedProvider[] {
  const parsed = SCHEMA.safeParse(typeof given === 'string' ? readJson(given) : given)
  if (!parsed.success) throw invalid(WHAT, parsed.error.issues.map(describe).join('; '))
  const providers = parsed.data
  const names = providers.map(({ name }) => name)
  const twice = names.find((name, i) => names.indexOf(name) < i)
  if (twice !== undefined) throw invalid(WHAT, `two of them are called ${JSON.stringify(twice)}`)
  return providers
}

function readJson(text: string): unknown {
  try {
    return parseWrittenJson(text)
  } catch (error) {
    throw invalid(WHAT, `it is not JSON: ${errorMessage(error)}`)
  }
}

function describe({ path: [position, ...member], message }: z.core.$ZodIssue): string {
  if (position === undefined) return message
  return `entry ${Number(position) + 1}: ${member.length === 0 ? '' : `${member.join('.')} `}${message}`
}

export function isProviderName(name: string): boolean {
  return MEMBERS.name.safeParse(name).success
}
