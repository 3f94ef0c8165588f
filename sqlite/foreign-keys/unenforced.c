/*
** The guard of adoption.c while foreign keys are off. SQLite then generates no code for keys, so this finds the waiting
** children and checks new parents itself. It counts no violation and runs no action: adopting is all that can fail.
*/

static int guardsUnenforced(const sqlite3 *db){
  return db==rls.db && !(db->flags & SQLITE_ForeignKeys);
}

/* Whether statements must keep the table's old rows for codeUnenforcedKeys(), also those that REPLACE deletes. */
static int hasUnenforcedGuard(sqlite3 *db, Table *pTab){
  FKey *p;
  if( !guardsUnenforced(db) || !IsOrdinaryTable(pTab) ) return 0;
  METER_FREE(db);                     /* the order of the keys depends on how the schema was loaded */
  for(p=pTab->u.tab.pFKey; p; p=p->pNextFrom) if( isGuardedKey(db, p) ) return 1;
  for(p=sqlite3FkReferences(pTab); p; p=p->pNextTo) if( isGuardedKey(db, p) ) return 1;
  return 0;
}

/* A child that the caller writes may wait for its parent. It makes no difference whether that parent exists already. */
static void codeWrittenChild(Parse *pParse, FKey *pKey, int regNew){
  int *aiCol = sqlite3DbMallocRawNN(pParse->db, pKey->nCol*sizeof(int));
  int i;
  if( aiCol==0 ) return;
  for(i=0; i<pKey->nCol; i++) aiCol[i] = pKey->aCol[i].iFrom==pKey->pFrom->iPKey ? -1 : pKey->aCol[i].iFrom;
  codeChildWithoutParent(pParse, pKey, aiCol, regNew);
  sqlite3DbFree(pParse->db, aiCol);
}

/* The children of a parent that the caller removes wait for its successor, as after a REPLACE. */
static void codeRemovedParent(Parse *pParse, Table *pParent, FKey *pKey, int regOld){
  const int wasQuiet = pParse->disableTriggers;
  RlsScope children;
  Index *pIdx = 0;
  int *aiCol = 0;
  int isMismatch;
  if( !isGuardedKey(pParse->db, pKey) ) return;
  pParse->disableTriggers = 1;        /* a mismatched key is no error while keys are off */
  isMismatch = sqlite3FkLocateIndex(pParse, pParent, pKey, &pIdx, &aiCol);
  pParse->disableTriggers = wasQuiet;
  if( isMismatch ) return;
  memset(&children, 0, sizeof(children));
  rlsAddToScope(&children, pKey->pFrom, 0, pParse->nTab++);
  fkScanChildren(pParse, &children.list, pParent, pIdx, pKey, aiCol, regOld, 1);
  sqlite3DbFree(pParse->db, aiCol);
}

/* Takes the place of sqlite3FkCheck(), with its arguments. */
static void codeUnenforcedKeys(Parse *pParse, Table *pTab, int regOld, int regNew, int *aChange, int changesRowid){
  FKey *p;
  if( !guardsUnenforced(pParse->db) || !IsOrdinaryTable(pTab) ) return;
  for(p=pTab->u.tab.pFKey; regNew && p; p=p->pNextFrom){
    if( aChange==0 || fkChildIsModified(pTab, p, aChange, changesRowid) ) codeWrittenChild(pParse, p, regNew);
  }
  for(p=sqlite3FkReferences(pTab); p; p=p->pNextTo){
    if( aChange && !fkParentIsModified(pTab, p, aChange, changesRowid) ) continue;
    if( regNew ) codeAdoptionCheck(pParse, pTab, p, regNew);
    else codeRemovedParent(pParse, pTab, p, regOld);
  }
}

/* Called when a statement or a savepoint is rolled back. A row that the caller had overwritten may be an orphan again. */
static void forgetUndoneChildren(const sqlite3 *db){
  if( guardsUnenforced(db) ) sqlite3Fts3HashClear(&waitingChildren);
}
