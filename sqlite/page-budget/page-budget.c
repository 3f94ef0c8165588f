/*
** Stops a command when it has changed more pages than fit on the leader's disk. The page store is copy-on-write, so a
** changed page needs room just like a new one. A freed page needs none: it is zeroed, and zeros are not stored.
**
** Pages are counted as SQLite asks to change them. When they reach the file depends on the cache, which differs between replicas.
*/
static struct {
  Bitvec *pChanged;
  u32 nChanged;
  i64 bytesMax;                       /* 0: there is no budget */
  int isExceeded;
} budget;

/* Only fails for a page that is not counted yet, because SQLite expects that it can go on changing the others. */
static int budgetTake(PgHdr *pPg){
  /* Commits and rollbacks write the first page. */
  if( budget.bytesMax==0 || pPg->pgno==1 || pPg->pPager->tempFile ) return SQLITE_OK;
  if( sqlite3BitvecTest(budget.pChanged, pPg->pgno) ) return SQLITE_OK;
  if( budget.isExceeded || (budget.nChanged+1)*(i64)pPg->pPager->pageSize>budget.bytesMax ){
    budget.isExceeded = 1;
    return SQLITE_FULL;
  }
  if( budget.pChanged==0 ) budget.pChanged = sqlite3BitvecCreate(0x7fffffff);
  if( budget.pChanged==0 ) return SQLITE_NOMEM;
  budget.nChanged++;
  return sqlite3BitvecSet(budget.pChanged, pPg->pgno);
}

static void budgetReturn(Pager *pPager, Pgno pgno){
  u32 aScratch[BITVEC_SZ/sizeof(u32)];
  if( pPager->tempFile || !sqlite3BitvecTest(budget.pChanged, pgno) ) return;
  assert( budget.nChanged>0 );
  sqlite3BitvecClear(budget.pChanged, pgno, aScratch);
  budget.nChanged--;
}

/* Starts a new budget, or none with 0. Returns whether the previous one was exceeded. */
int debros_page_budget(double bytesMax){
  const int isExceeded = budget.isExceeded;
  sqlite3BitvecDestroy(budget.pChanged);
  memset(&budget, 0, sizeof(budget));
  budget.bytesMax = (i64)bytesMax;
  return isExceeded;
}
