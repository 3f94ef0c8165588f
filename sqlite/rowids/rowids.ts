import type { Change } from '../changes.ts'

/**
 * Makes VACUUM keep rowids, as VACUUM INTO does. SQLite renumbers a table that has no INTEGER PRIMARY KEY and no index,
 * and a full-text index that refers to its rows then leads to other ones.
 */
export const KEPT_ROWIDS: Change = [
  'pDest->pIndex==0 && !(db->mDbFlags & DBFLAG_VacuumInto)',
  'pDest->pIndex==0 && !(db->mDbFlags & DBFLAG_Vacuum)',
]
