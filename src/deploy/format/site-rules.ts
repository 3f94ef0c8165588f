/** How a deployment's files are served. A deployment without these rules is served as by 0.3.0. */
import { z } from 'zod'

/** Headers that describe the transfer, which the node sets. Netlify's `Basic-Auth` would publish its passwords. */
const RESERVED_HEADER =
  /^(?:(?:proxy-)?connection|keep-alive|te|trailer|transfer-encoding|upgrade|http2-settings|content-(?:length|range)|etag|basic-auth)$/

const TEXT = z.string().max(2_000)
/** A URL-decoded path, in which `:name` is any segment, and `*` any text. */
const PATTERN = TEXT.regex(
  /^\/[^*?]*(?:\*[^*?]*)?$/,
  'must be a path with at most one *, and no host or query',
)
const HEADER_NAME = TEXT.regex(/^[a-z0-9][a-z0-9_.-]*$/, 'is not a header name').refine(
  (name) => !RESERVED_HEADER.test(name),
  'is not supported',
)

export const HEADER_RULE = z.strictObject({
  path: PATTERN,
  headers: z
    .array(
      z.strictObject({
        name: HEADER_NAME,
        /** Without a value, the header is removed. */
        value: z
          .string()
          .max(8_000)
          .regex(/^[\t -~]*$/, 'must be ASCII')
          .optional(),
      }),
    )
    .max(100),
})
export type HeaderRule = z.output<typeof HEADER_RULE>

export const REDIRECT_RULE = z
  .strictObject({
    from: PATTERN,
    /** Percent-encoded. The host has no placeholders, so a visitor cannot choose it. */
    to: TEXT.regex(
      /^(?:\/(?![/\\])|https?:\/\/[\w.-]+(?::\d+)?(?=[/?#]|$))[!-~]*$/,
      'must be a path, or a URL with a fixed host',
    ),
    status: z.literal([200, 301, 302, 303, 307, 308, 404, 410]),
    /** Whether it applies even to the path of a file. */
    force: z.boolean(),
  })
  .refine((rule) => isRedirect(rule) || rule.to.startsWith('/'), 'only server code can proxy to another host')
export type RedirectRule = z.output<typeof REDIRECT_RULE>

/** Other rules serve the target's file under the requested path. */
export function isRedirect({ status }: { readonly status: number }): boolean {
  return status >= 300 && status < 400
}

export const SITE_RULES = z.strictObject({
  /** Path prefixes of files that never change under their name. */
  immutable: z.array(z.string().startsWith('/')).max(100),
  headers: z.array(HEADER_RULE).max(200).optional(),
  redirects: z.array(REDIRECT_RULE).max(2_100).optional(),
})
export type SiteRules = z.output<typeof SITE_RULES>
