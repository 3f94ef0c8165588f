/** How a deployment's files are served. A deployment without these rules is served as by 0.3.0. */
import { z } from 'zod'

export const SITE_RULES = z.strictObject({
  /** Path prefixes of files that never change under their name. */
  immutable: z.array(z.string().startsWith('/')).max(100),
})
export type SiteRules = z.output<typeof SITE_RULES>
