/**
 * Replicas decide what an entry does while they apply it. All of them must decide in the same way, whatever their
 * versions, and replaying a log must produce the same bytes years later. So each entry carries its feature level, and
 * every version keeps applying the older levels unchanged. A level is raised once every member supports it
 * (`src/cluster/upgrade/feature-level.ts`). A member that does not support an entry's level stops instead of guessing.
 *
 * ```
 *   level    what it introduced
 *   0        Data format 1.
 *   1        Transactions, savepoints, temporary objects and PRAGMAs last from the first to the last statement of a
 *            request. If a request contains anything that a replicated database cannot support, all of it is rejected.
 *            A request that is too large for an entry is split into pieces. Deduplication records expire when an
 *            entry says so, not by the clocks of proposers. There can be a database `_system`, whose changes are not
 *            captured.
 *   2        Keys can expire, by a time that the log itself carries, and can be counters.
 *   3        Change feeds of keys and rows, and durable topics. SQL and messages can be in one request.
 *   4        Another build of SQLite (sqlite/), with FTS5, R*Tree, Geopoly and dbstat. Unlike the rest, it
 *            applies to every entry after the one that raises the level, whatever level that entry carries. So do
 *            these: statements end where sqlite3_complete says so, and errors of a loaded text name the line. Requests
 *            can have a restricted caller, to whom the rules in the table `debros_rules` apply. Offline sync.
 *            Random values of SQL also come from the id of their request, because 32 bits alone repeat too soon.
 *   5        The entry that puts the level into force also says whether foreign keys are enforced, and is repeated to
 *            change that. The off-site archive has timelines. Another build of SQLite enforces row-level security
 *            itself, and schema changes rewrite rules. It also charges work to a budget. Namespaces have limits, and can
 *            be deleted. Offline writes are checked against what they did on the device. Batches with conditions,
 *            interactive transactions, and ALTER COLUMN.
 *   6        Another build of SQLite. A statement fails as in plain SQLite, whichever way its budget is counted, and
 *            captured changes are those that SQLite has kept. Remembered errors have codes and reasons. The plans and
 *            outcomes of batches are protobuf messages. Stored settings of namespaces, DROP TABLE without foreign-key
 *            actions, and vectors. Deployments, the disk reserve, and default limits. The result of a batch of
 *            offline writes reports its rejections.
 *   7        Another build of SQLite, whose results do not depend on what a connection has cached. Each request has one
 *            undo point, however it is run.
 *   8        One budget for everything that a request returns, and error messages are cut. String literals may
 *            name PRAGMA tables, `pragma_database_list` can be read, and a request's transaction accepts a
 *            `PRAGMA foreign_keys` that changes nothing.
 *   9        Another build of SQLite. The first write to an empty database turns its foreign keys on. Restricted callers
 *            adopt no orphans while keys are off either. VACUUM keeps rowids. CDC is told when ALTER COLUMN converts values.
 *            An offline write spares the originals of a copy that was rejected.
 *            In a database with rules, the automatic keys of all callers step over the keys of orphans.
 * ```
 */
export const FIRST_LEVEL = 0

/**
 * The lowest feature level at which a node serves callers. Older data is replayed as it was written, and then raised to
 * this level without an operator. So only code that applies entries, or reads stored data, knows the levels below it.
 */
export const SERVED_LEVEL_MIN = 8

/** The newest feature level that this version supports. */
export const NEWEST_LEVEL = 9

/**
 * The revision of the newest feature level. While that level is unreleased, increment this whenever the behaviour of
 * its entries changes.
 *
 * A replica reaches a level only by applying the entry that raises it, or by restoring a snapshot. Both record the
 * revision, so a build detects a mismatch before it applies any entry of a different revision.
 */
export const REVISION = 29

/**
 * The revision of each feature level. Released levels must stay listed, because their releases reject a level unless it
 * comes with its final revision number. Levels before 5 had no revisions.
 */
const REVISIONS: Readonly<Record<number, number>> = { 5: 5, 6: 8, 7: 21, 8: 23, [NEWEST_LEVEL]: REVISION }

/** A feature level and its revision, as recorded in log entries and snapshots, and reported by members. */
interface RevisedLevel {
  readonly featureLevel: number
  readonly revision?: number | undefined
}

/** The feature level from which snapshots refer to the page store. Older versions cannot start from such a snapshot. */
export const OWN_SNAPSHOT_LEVEL = 4

/** The feature level that added TTLs and counters. */
export const LOG_TIME_LEVEL = 2

/** The feature level that added change feeds and durable topics. */
export const FEEDS_LEVEL = 3

/** The feature level that added the second build of SQLite. */
export const SQLITE_BUILD_LEVEL = 4

/** The feature level that added row-level security. */
export const RESTRICTED_CALLERS_LEVEL = 4

/** The feature level from which the request id is part of the seed for random values in SQL. */
export const SALT_LEVEL = 4

/** The feature level from which the log says whether foreign keys are enforced. */
export const FOREIGN_KEYS_LEVEL = 5

/** The feature level that added the stored settings of namespaces, and DROP TABLE without foreign-key actions. */
export const STORED_SETTINGS_LEVEL = 6

/** The feature level whose build of SQLite enforces row-level security. */
export const ROW_SECURITY_LEVEL = 5

/** The feature level that added namespace limits, namespace deletion, and work budgets for SQL. */
export const TENANT_LEVEL = 5

/**
 * The feature level that added two checks on an offline write: whether it has the same effects as it had on the sync
 * client, and whether the database has been restored in the meantime.
 */
export const WRITE_EFFECTS_LEVEL = 5

/** The feature level that added batches, interactive transactions and ALTER COLUMN. */
export const BATCH_LEVEL = 5

/** The feature level from which statements fail as in plain SQLite, and deduplication records include error details. */
export const FAILURES_LEVEL = 6

/** The feature level that added the database of deployments. */
export const DEPLOYMENTS_LEVEL = 6

/** The feature level from which a connection's caches decide no result, and each request has one undo point. */
export const DETERMINISM_LEVEL = 7

/** The feature level from which one budget covers everything that a request returns, including RETURNING and errors. */
export const RESULT_BUDGET_LEVEL = 8

/** The feature level that allowed harmless uses of PRAGMAs and of their names, on which migration tools rely. */
export const HARMLESS_PRAGMAS_LEVEL = 8

/** The feature level from which new databases enforce foreign keys. */
export const DEFAULT_KEYS_LEVEL = 9

/** The feature level from which VACUUM keeps rowids. */
export const KEPT_ROWIDS_LEVEL = 9

/** The feature level from which CDC endpoints are told that ALTER COLUMN has converted values. */
export const REPORTED_CONVERSIONS_LEVEL = 9

/** The feature level from which an offline write spares the originals of a rejected copy. */
export const LOST_COPIES_LEVEL = 9

/** From this level on, every member can restore another cluster's data without its access data. */
export const KEPT_ACCESS_LEVEL = 9

/** From this level on, every member can run deployments with read-only code, workers and one-off scripts. */
export const READ_ONLY_CODE_LEVEL = 9

/** From this level on, a node's transactions share one write lease, and their commits travel together. */
export const SHARED_LEASES_LEVEL = 9

/** Throws if this version does not support the feature level. The replica cannot continue then. */
export function checkLevel(featureLevel: number): number {
  if (featureLevel <= NEWEST_LEVEL) return featureLevel
  throw new Error(
    `it was made by a later version of debros (feature level ${featureLevel}, this one supports ${NEWEST_LEVEL}): run that version on this node`,
  )
}

/** The level and revision to record when this build activates a feature level, or takes a snapshot at it. */
export function revised(featureLevel: number): RevisedLevel {
  const revision = REVISIONS[featureLevel]
  return revision === undefined ? { featureLevel } : { featureLevel, revision }
}

/** Describes the mismatch if the given revision of a feature level differs from this build's. */
export function otherRevision({ featureLevel, revision = 0 }: RevisedLevel): string | undefined {
  const own = REVISIONS[featureLevel]
  if (own === undefined || revision === own) return undefined
  return `revision ${revision} of feature level ${featureLevel} instead of revision ${own}`
}

/** Like {@link checkLevel}, but also throws if the data's revision differs from this build's. */
export function checkRevised(found: RevisedLevel): number {
  const other = otherRevision(found)
  if (other === undefined) return checkLevel(found.featureLevel)
  throw new Error(
    `it was made by a build of debros with ${other}: run that build. To change builds, take a backup with it ` +
      '("debros backup --all") and restore that into a new cluster',
  )
}

/** Describes the feature level in force for operators, and says whether an upgrade awaits `finalize`. */
export function describeFeatureLevel(inForce: number, supported: number = NEWEST_LEVEL): string {
  if (inForce >= supported) return `level ${inForce}`
  return `level ${inForce}; the upgrade to level ${supported} is pending: run "debros cluster finalize" once every member is upgraded`
}
