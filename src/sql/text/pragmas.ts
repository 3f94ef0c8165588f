/**
 * The allowlist of PRAGMAs for clients. All others are rejected, because a PRAGMA must not make replicas diverge. Most
 * affect only the connection, whose state lasts for one request (see `SessionUse` in sql-filter.ts).
 */

type Trait =
  /** The PRAGMA may be queried, that is, used without a value. */
  | 'readable'
  /** The PRAGMA may take an argument that selects what to report, and may be used as the table `pragma_<name>`. */
  | 'inspecting'
  /** Sets a number in the database file, which is part of the replicated state. */
  | 'stored'
  /** Changes how later statements of the same request behave, on every replica alike. */
  | 'setting'
  /**
   * The PRAGMA is accepted but ignored. It tunes access to a shared file on disk, which does not apply here, and
   * replicas with different settings would run out of memory at different statements.
   */
  | 'tuning'
  /**
   * The table `pragma_<name>` is safe to use, even in writes: it is the same on every replica, and no argument changes
   * a setting.
   */
  | 'stable table'
  /**
   * The table `pragma_<name>` is only safe without an argument: `pragma_page_size(8192)` and `WHERE arg = …` would set
   * the page size.
   */
  | 'argumentless table'
  /** SQLite has no table `pragma_<name>` for this PRAGMA. */
  | 'no table'

/**
 * The traits of each PRAGMA. Every table-valued PRAGMA is listed, so any other `pragma_` name is the client's own
 * identifier.
 */
const PRAGMAS: Readonly<Record<string, readonly Trait[]>> = {
  analysis_limit: ['readable', 'tuning'],
  application_id: ['readable', 'stored', 'stable table'],
  auto_vacuum: ['readable'],
  automatic_index: ['readable', 'setting'],
  busy_timeout: ['readable', 'tuning'],
  cache_size: ['readable', 'tuning'],
  cache_spill: ['readable', 'tuning'],
  case_sensitive_like: ['setting', 'no table'],
  cell_size_check: ['readable', 'tuning'],
  checkpoint_fullfsync: ['readable', 'tuning'],
  collation_list: ['readable', 'stable table'],
  compile_options: ['readable', 'stable table'],
  count_changes: [],
  data_version: [],
  database_list: ['readable'],
  debros_extended_errors: ['readable', 'stored', 'no table'],
  debros_foreign_keys: ['readable', 'stored', 'no table'],
  default_cache_size: [],
  defer_foreign_keys: ['readable', 'setting'],
  empty_result_callbacks: [],
  encoding: ['readable', 'stable table'],
  foreign_key_check: ['inspecting'],
  foreign_key_list: ['inspecting'],
  foreign_keys: ['readable', 'setting', 'stable table'],
  freelist_count: ['readable', 'stable table'],
  full_column_names: ['readable'],
  fullfsync: ['readable', 'tuning'],
  function_list: ['readable', 'stable table'],
  hard_heap_limit: ['readable'],
  ignore_check_constraints: ['readable', 'setting'],
  incremental_vacuum: [],
  index_info: ['inspecting'],
  index_list: ['inspecting'],
  index_xinfo: ['inspecting'],
  integrity_check: ['inspecting'],
  journal_mode: ['readable'],
  journal_size_limit: ['readable', 'tuning'],
  legacy_alter_table: ['readable', 'setting'],
  locking_mode: ['readable', 'tuning'],
  max_page_count: ['readable'],
  mmap_size: ['readable', 'tuning'],
  module_list: [],
  optimize: [],
  page_count: ['readable', 'stable table'],
  page_size: ['readable', 'argumentless table'],
  pragma_list: ['readable', 'stable table'],
  query_only: ['readable'],
  quick_check: ['inspecting'],
  read_uncommitted: ['readable', 'tuning'],
  recursive_triggers: ['readable', 'setting'],
  reverse_unordered_selects: ['readable', 'setting'],
  schema_version: ['readable', 'stable table'],
  secure_delete: ['readable'],
  short_column_names: ['readable'],
  shrink_memory: ['tuning'],
  soft_heap_limit: ['readable'],
  synchronous: ['readable'],
  table_info: ['inspecting'],
  table_list: ['inspecting'],
  table_xinfo: ['inspecting'],
  temp_store: ['readable', 'tuning'],
  temp_store_directory: [],
  threads: ['readable', 'tuning'],
  trusted_schema: ['readable'],
  user_version: ['readable', 'stored', 'stable table'],
  wal_autocheckpoint: ['readable'],
  wal_checkpoint: [],
  writable_schema: ['readable'],
}

function is(name: string, trait: Trait): boolean {
  return Object.hasOwn(PRAGMAS, name) && PRAGMAS[name]?.includes(trait) === true
}

/** As in rqlite, setting one of these PRAGMAs, or using `wal_checkpoint`, rejects the whole request. */
const DISALLOWED_WITH_VALUE = new Set(['journal_mode', 'query_only', 'synchronous', 'wal_autocheckpoint'])

export function pragmaUse(name: string, hasValue: boolean): 'read' | 'write' | 'refused' {
  if (is(name, 'inspecting')) return 'read'
  if (!hasValue) return is(name, 'readable') ? 'read' : 'refused'
  return is(name, 'stored') ? 'write' : 'refused'
}

export function isDisallowedPragma(name: string, hasValue: boolean): boolean {
  return name === 'wal_checkpoint' || (hasValue && DISALLOWED_WITH_VALUE.has(name))
}

/**
 * How a statement may use the table `pragma_<name>`. Undefined if SQLite has no such table. For `listsDatabases`, see
 * `ConnectionInit`.
 */
export function pragmaTableUse(
  name: string,
  listsDatabases = false,
): 'free' | 'argumentless' | 'refused' | undefined {
  if (listsDatabases && name === 'database_list') return 'free'
  if (!Object.hasOwn(PRAGMAS, name) || is(name, 'no table')) return undefined
  if (is(name, 'stable table') || is(name, 'inspecting')) return 'free'
  return is(name, 'argumentless table') ? 'argumentless' : 'refused'
}

/** How a PRAGMA uses its request's session. Undefined if it uses no session state, or is not allowed. */
export function pragmaSessionUse(
  name: string,
  hasValue: boolean,
): 'setting' | 'tuning' | 'optimize' | undefined {
  if (name === 'optimize') return 'optimize'
  if (!hasValue && is(name, 'readable')) return undefined
  if (is(name, 'setting')) return hasValue ? 'setting' : 'tuning'
  return is(name, 'tuning') ? 'tuning' : undefined
}

/** Whether the PRAGMA is allowed in any role: as a read, as a write, or as a use of session state. */
export function isAllowedPragma(name: string, hasValue: boolean): boolean {
  return pragmaUse(name, hasValue) !== 'refused' || pragmaSessionUse(name, hasValue) !== undefined
}
