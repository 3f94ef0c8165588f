/** Completes settings with defaults and environment variables. */

/** Merges `given` over the defaults. A field set to `undefined` keeps its default. */
export function withDefaults<T extends object>(
  defaults: T,
  given: { readonly [K in keyof T]?: T[K] | undefined } = {},
): T {
  const defined = Object.entries(given).filter(([, value]) => value !== undefined)
  return { ...defaults, ...Object.fromEntries(defined) }
}

/**
 * Replaces `$NAME` and `${NAME}` with environment variables, like Go's `os.ExpandEnv`. Unset ones are replaced with
 * nothing. A dollar sign without a name stays.
 */
export function expandEnvironment(text: string, env: Readonly<Record<string, string | undefined>>): string {
  return text.replace(
    /\$(?:\{(\w+)\}|(\w+))/g,
    (_, braced: string | undefined, bare: string | undefined) => env[braced ?? bare ?? ''] ?? '',
  )
}
