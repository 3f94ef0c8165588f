/* The part of determinism.h that needs SQLite's types, and its interface to src/sql/sqlite. */

/* Called before a statement is compiled or run. */
static void nestingBegin(sqlite3 *db){
  /* Otherwise the inner connection would be blamed for the depth of the outer one. */
  assert( nesting.used==0 || nesting.db==db );
  nesting.db = db;
  if( nesting.used==0 ) nesting.isExceeded = 0;
}

static __attribute__((noinline)) void nestingCheck(void){
  sqlite3 *db = nesting.db;
  assert( db!=0 && nesting.used>DEPTH_WARM_MAX );
  db->bypassesCaches = 1;
  /* The schema must be readable wherever the statements that made it were accepted. */
  if( nesting.used<=(db->init.busy ? 2*DEPTH_MAX : DEPTH_MAX) ) return;
  nesting.isExceeded = 1;
  /* The compiler has no other way out from everywhere than that for lack of memory. */
  sqlite3OomFault(db);
}

/* If a statement that pParse has compiled on the side was too deep, undoes the fault that has ended it. */
static void forgiveNesting(Parse *pParse){
  sqlite3 *db = pParse->db;
  if( !nesting.isExceeded || nesting.used>DEPTH_WARM_MAX || pParse->pOuterParse ) return;
  nesting.isExceeded = 0;
  pParse->nErr = 0;
  pParse->rc = SQLITE_OK;
  /* sqlite3OomClear() does nothing while a statement runs, as it does for pragma_table_list. */
  if( db->mallocFailed ){
    db->mallocFailed = 0;
    AtomicStore(&db->u1.isInterrupted, 0);
    EnableLookaside;
  }
}

/* Called with the result of compiling or running a statement. Replaces the codes that would blame the replica. */
static int ordinaryError(sqlite3 *db, int rc){
  assert( nesting.used>=DEPTH_OF_CALL );
  if( rc==SQLITE_OK || rc>=SQLITE_ROW || nesting.used>DEPTH_OF_CALL ) return rc;
  if( nesting.isExceeded ){
    sqlite3ErrorWithMsg(db, SQLITE_ERROR, TOO_DEEP);
    return SQLITE_ERROR;
  }
  /* Virtual tables pass on the errors of their own statements, which they can misuse if their shadow tables were changed. */
  if( rc==SQLITE_MISUSE && db->hasVtabCaches ){
    sqlite3ErrorWithMsg(db, SQLITE_ERROR, "%s", sqlite3ErrStr(rc));
    return SQLITE_ERROR;
  }
  return rc;
}

/*
** Resolves a view's columns with a parser of its own, so that nothing in the statement that first needs them can change them,
** and that statement compiles as if they had been known.
*/
static __attribute__((noinline)) int resolveViewApart(Parse *pParse, Table *pView){
  NESTED(DEPTH_OF_SELECT);
  sqlite3 *db = pParse->db;
  Parse apart;
  int nErr;
  db->hasViewCaches = 1;
  sqlite3ParseObjectInit(&apart, db);
  /* Only for names that the view cannot resolve by itself, which is a bypass. */
  if( !pParse->bReturning ){
    apart.pOuterTriggerTab = pParse->pTriggerTab ? pParse->pTriggerTab : pParse->pOuterTriggerTab;
    apart.eTriggerOp = pParse->eTriggerOp;
    apart.oldmask = apart.newmask = 0;
  }
  BEGIN_QUOTES(db);
  nErr = viewGetColumnNames(&apart, pView);
  END_QUOTES(db);
  assert( apart.pVdbe==0 && apart.cookieMask==0 );
  if( apart.nErr ){
    transferParseError(pParse, &apart);
    pParse->checkSchema |= apart.checkSchema;
    pParse->pWith = 0;                /* as sqlite3ErrorMsg() does */
  }
  sqlite3ParseObjectReset(&apart);
  return nErr;
}

/* Hides that these views are being expanded. A second call undoes that. */
static void swapColumnCounts(Expansion *p){
  for(; p; p=p->pOuter) SWAP(i16, p->pTab->nCol, p->nCol);
}

typedef struct RowEstimate {
  Table *pView;
  LogEst nBefore;
} RowEstimate;

static void restoreRowEstimate(sqlite3 *db, void *pArg){
  RowEstimate *p = pArg;
  p->pView->nRowLogEst = p->nBefore;
  sqlite3DeleteTable(db, p->pView);
  sqlite3DbFree(db, p);
}

/* Sets the estimated rows of a subquery. A view's Table belongs to the schema, where it would affect later plans. */
static void setRowEstimate(Parse *pParse, Table *pTab, LogEst nRow){
  if( !(pTab->tabFlags & TF_Ephemeral) && pTab->nRowLogEst!=nRow ){
    RowEstimate *p = sqlite3DbMallocRawNN(pParse->db, sizeof(*p));
    if( p==0 ) return;
    *p = (RowEstimate){pTab, pTab->nRowLogEst};
    pTab->nTabRef++;
    if( sqlite3ParserAddCleanup(pParse, restoreRowEstimate, p)==0 ) return;
  }
  pTab->nRowLogEst = nRow;
}

/*
** Whether DELETE without WHERE may clear a table's b-trees. Rules and a sync client's filter must see each row. A virtual
** table keeps its statements for later requests, so they must not depend on the request that first needed them.
*/
static int mayTruncate(sqlite3 *db){
  return db!=rls.db && (dev.mode==DEV_OFF || IN_EXTENSION(db));
}

/*
** Generates a loop that reports each row of a table to the change hook, before DELETE without WHERE clears its b-trees.
** SQLite would delete the rows one by one instead, which frees the pages in another order.
*/
static void reportTruncation(Parse *pParse, Table *pTab, int iDb){
  Vdbe *v = pParse->pVdbe;
  int iCur, addrRewind;
  assert( IsOrdinaryTable(pTab) );
  if( pParse->db->xPreUpdateCallback==0 || pParse->nested || (pTab->tabFlags & TF_Shadow) ) return;
  iCur = pParse->nTab++;
  sqlite3OpenTable(pParse, iCur, iDb, pTab, OP_OpenWrite);
  addrRewind = sqlite3VdbeAddOp1(v, OP_Rewind, iCur);
  sqlite3VdbeAddOp2(v, OP_Delete, iCur, OPFLAG_ISNOOP);
  sqlite3VdbeAppendP4(v, pTab, P4_TABLE);
  sqlite3VdbeChangeP5(v, OPFLAG_SAVEPOSITION);   /* takes the rowid from the cursor */
  sqlite3VdbeAddOp2(v, OP_Next, iCur, addrRewind+1);
  sqlite3VdbeJumpHere(v, addrRewind);
  sqlite3VdbeAddOp1(v, OP_Close, iCur);
}

/*
** Whether the connection has compiled or run a statement whose result depends on its caches, or that has made them stale.
** Only a new connection has the same result on every replica then, and it must be closed afterwards.
*/
int debros_bypasses_caches(sqlite3 *db){
  return db->bypassesCaches;
}

/* While this is on, PRAGMA table_list resolves no view and connects no virtual table, so it leaves their `ncol` at 0. */
void debros_list_without_columns(sqlite3 *db, int isOn){
  db->listsWithoutColumns = isOn!=0;
}
