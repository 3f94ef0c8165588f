/** Quotes values for a POSIX shell. */

export function shellQuoted(value: string): string {
  return `'${value.replaceAll("'", `'\\''`)}'`
}

/** Formats options for a command that a person will paste. An option without a value has `true`. */
export function formatFlags(flags: Readonly<Record<string, string | boolean | undefined>>): string[] {
  return Object.entries(flags).flatMap(([flag, value]) => {
    if (typeof value !== 'string') return value ? flag : []
    return [flag, /^[\w.,:/-]+$/.test(value) ? value : shellQuoted(value)]
  })
}
