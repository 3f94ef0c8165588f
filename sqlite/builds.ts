/**
 * What each build is made of. A build never changes once it is released, because replicas replay the entries of their log
 * with the build that first applied them. A later SQLite is one more build.
 */

import { readFileSync } from 'node:fs'
import type { Change } from './changes.ts'
import { DETERMINISM } from './determinism/determinism.ts'
import { FAILURES } from './failures/failures.ts'
import { FOREIGN_KEYS, NEW_DATABASES, UNENFORCED_KEYS } from './foreign-keys/foreign-keys.ts'
import { LIBSQL } from './libsql/libsql.ts'
import { METER } from './meter/meter.ts'
import { PAGE_BUDGET } from './page-budget/page-budget.ts'
import { ROW_SECURITY } from './row-security/row-security.ts'
import { RULE_COSTS, RULE_PLANS } from './row-security/rule-plans.ts'
import { KEPT_ROWIDS } from './rowids/rowids.ts'
import { DEVICE_WRITES } from './sync/device-writes.ts'

export interface Build {
  readonly name: string
  readonly options: readonly string[]
  /** For the compiler. */
  readonly flags?: readonly string[]
  readonly functions: readonly string[]
  readonly changes: readonly Change[]
}

/** Left out of `PRAGMA compile_options`. */
const HIDDEN = ['"ENABLE_COLUMN_METADATA",', ''] as const

/** The beginning of OP_NewRowid. See `debros_draw_keys` in helpers.c. */
const NEW_ROW_ID = `    assert( pC->isTable );

#ifdef SQLITE_32BIT_ROWID`
const DRAWN_ROW_ID = `    if( drawsKeys ){
      rc = drawKey(p, pOp, pC, &v);
      if( rc!=SQLITE_OK ) goto abort_due_to_error;
      if( v>0 ){
        pC->deferredMoveto = 0;
        pC->cacheStatus = CACHE_STALE;
        pOut->u.i = v;
        break;
      }
    }
${NEW_ROW_ID}`

/** As sql.js 1.16.0 was compiled. */
const COMMON = [
  'SQLITE_OS_OTHER=1',
  'SQLITE_OMIT_LOAD_EXTENSION',
  'SQLITE_DISABLE_LFS',
  'SQLITE_ENABLE_FTS3',
  'SQLITE_ENABLE_FTS3_PARENTHESIS',
  'SQLITE_THREADSAFE=0',
  'SQLITE_ENABLE_NORMALIZE',
  'SQLITE_ENABLE_MATH_FUNCTIONS',
  'SQLITE_ENABLE_COLUMN_METADATA',
]

const functions = readFileSync(new URL('functions.txt', import.meta.url), 'utf8')
  .split(/\s+/)
  .filter(Boolean)

const EXTENDED = [
  ...COMMON,
  'SQLITE_ENABLE_FTS5',
  'SQLITE_ENABLE_RTREE',
  'SQLITE_ENABLE_GEOPOLY',
  'SQLITE_ENABLE_DBSTAT_VTAB',
  'SQLITE_ENABLE_PREUPDATE_HOOK',
]
const HELPERS = ['watch', 'expect_schema', 'column', 'is_direct', 'draw_keys']
const ROW_SECURITY_HELPERS = [
  'restrict',
  'add_rule',
  'trust',
  'verify',
  'denial',
  'new_statement',
  'pin_rule',
]
const DEVICE_HELPERS = ['device_mode', 'device_clear', 'device_add']
const METER_HELPERS = ['meter_begin', 'meter_enter', 'meter_leave']
const withHelpers = (names: readonly string[]): string[] => [
  ...functions,
  ...names.map((name) => `debros_${name}`),
]

const RULES_5: Build = {
  name: 'rules-5',
  options: [...EXTENDED, 'DEBROS_ROW_SECURITY', 'DEBROS_METER'],
  functions: withHelpers([
    ...HELPERS,
    ...ROW_SECURITY_HELPERS,
    ...DEVICE_HELPERS,
    ...METER_HELPERS,
    'foreign_keys',
  ]),
  changes: [[NEW_ROW_ID, DRAWN_ROW_ID], ...ROW_SECURITY, ...DEVICE_WRITES, ...METER],
}

const RULES_6: Build = {
  name: 'rules-6',
  options: [...RULES_5.options, 'DEBROS_FAILURES', 'DEBROS_LIBSQL', 'DEBROS_RULE_PLANS'],
  // Only vectors.c uses SIMD.
  flags: ['-msimd128', '-fno-vectorize', '-fno-slp-vectorize', '-ffp-contract=off'],
  functions: [...RULES_5.functions, 'debros_change_clock', 'debros_changed_at', 'debros_safe_drops'],
  changes: [...RULES_5.changes, ...FAILURES, ...LIBSQL, ...RULE_PLANS],
}

const RULES_7: Build = {
  ...RULES_6,
  name: 'rules-7',
  options: [...RULES_6.options, 'DEBROS_DETERMINISM'],
  functions: [
    ...RULES_6.functions,
    'debros_bypasses_caches',
    'debros_list_without_columns',
    'debros_page_budget',
    'debros_failed_key',
    'debros_keep_children',
  ],
  changes: [...RULES_6.changes, ...DETERMINISM, ...PAGE_BUDGET, ...FOREIGN_KEYS, ...RULE_COSTS],
}

/** From the oldest to the newest. */
export const BUILDS: readonly Build[] = [
  // For entries by the rules before 4, which were made when nodes ran sql.js. `SQLITE_ENABLE_PREUPDATE_HOOK` would
  // change what statements do, even without a hook: how many instructions they take, and which pages they use.
  { name: 'rules-0', options: COMMON, functions, changes: [HIDDEN] },
  {
    name: 'rules-4',
    options: EXTENDED,
    functions: withHelpers(HELPERS),
    changes: [[NEW_ROW_ID, DRAWN_ROW_ID]],
  },
  RULES_5,
  RULES_6,
  RULES_7,
  {
    ...RULES_7,
    name: 'rules-9',
    options: [...RULES_7.options, 'DEBROS_DEFAULT_KEYS'],
    functions: [...RULES_7.functions, 'debros_keys_if_empty'],
    changes: [...RULES_7.changes, ...NEW_DATABASES, ...UNENFORCED_KEYS, KEPT_ROWIDS],
  },
]
