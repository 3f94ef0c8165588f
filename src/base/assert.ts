/**
 * Thrown when one of our own invariants is broken: a bug, never a user's mistake. The owner of the component
 * that threw it stops the node, because its state can no longer be trusted.
 */
export class AssertionError extends Error {
  override name = 'AssertionError'
}

/** Throws {@link AssertionError} unless `condition` holds. Assertions deliberately stay enabled in production. */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new AssertionError(message)
}

/** Marks the default case of an exhaustive `switch`. A missing case is a compile error, and throws at runtime. */
export function assertNever(value: never): never {
  throw new AssertionError(`unexpected value: ${JSON.stringify(value)}`)
}
