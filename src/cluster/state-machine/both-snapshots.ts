interface Releasable {
  release(): void
}

/**
 * Awaits the snapshots of the databases and of the key-value store. If one fails, releases the other, which would
 * otherwise hold its disk space until the node stops.
 */
export async function bothSnapshots<Sql extends Releasable, Kv extends Releasable>(
  sql: Promise<Sql>,
  kv: Promise<Kv>,
): Promise<[Sql, Kv]> {
  try {
    return await Promise.all([sql, kv])
  } catch (error) {
    for (const taken of await Promise.allSettled([sql, kv]))
      if (taken.status === 'fulfilled') taken.value.release()
    throw error
  }
}
