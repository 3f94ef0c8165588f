/** The assertions that guard the console's changes of rows. */

/** Parts of the error messages of failed assertions. */
export const STALE = 'row changed concurrently'
export const NOT_DELETED = 'row was not deleted'
export const OTHER_EFFECTS = 'effects differ from the confirmed ones'

const START = "SELECT json_extract('0', iif(count(*) = "

/** RAISE works only in triggers, but an invalid JSON path also fails with a text of our choice. */
export function assertCount(count: number, message: string): string {
  return `${START}${count}, '$', '${message}'))`
}

/** What a statement's error means, if it is that of a failed assertion. */
export function failedAssertion(sql: string, error: string): string | undefined {
  return sql.startsWith(START)
    ? [STALE, NOT_DELETED, OTHER_EFFECTS].find((message) => error.includes(message))
    : undefined
}
