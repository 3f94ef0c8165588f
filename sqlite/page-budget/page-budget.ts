/** Where SQLite calls page-budget.c. */
import { after, before, type Change, start } from '../changes.ts'

export const PAGE_BUDGET: readonly Change[] = [
  after(
    'typedef struct PgHdr DbPage;',
    'static int budgetTake(DbPage*);\nstatic void budgetReturn(Pager*, Pgno);',
  ),
  start('sqlite3PagerWrite', 'const int rcBudget = budgetTake(pPg);\nif( rcBudget ) return rcBudget;'),
  // The page has become a leaf of the freelist.
  before('        rc = btreeSetHasContent(pBt, iPage);', 'budgetReturn(pBt->pPager, iPage);'),
]
