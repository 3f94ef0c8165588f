/* Child rows that outlive their parents: keeping them, and keeping new parents from adopting them. */

/*** Keeping children ***/

/*
** While this is on, deleting or updating a parent neither changes its children nor fails because of them. New children still
** need a parent. See src/sql/batches/pragma-marks.ts.
*/
void debros_keep_children(sqlite3 *db, int isOn){
  db->keepsChildren = isOn;
  sqlite3ExpirePreparedStatements(db, 0);
}

/* A reloaded parent subtracts orphans that were never added, and SQLite takes a negative count for a violation. */
static void forgiveOrphans(Vdbe *v){
  v->nFkConstraint = MAX(v->nFkConstraint, 0);
  v->db->nDeferredCons = MAX(v->db->nDeferredCons, 0);
  v->db->nDeferredImmCons = MAX(v->db->nDeferredImmCons, 0);
}

/*** Automatic keys ***/

/* Counting never reaches a larger key, and starting above one could leave the table no keys. */
#ifdef DEBROS_DEFAULT_KEYS
# define CHILD_KEY_MAX ((i64)1<<40)   /* far below 2^53, where JavaScript's numbers end */
#else
# define CHILD_KEY_MAX ((i64)1<<62)
#endif

#ifdef DEBROS_DEFAULT_KEYS
/*
** The table of rules beside this table, if the caller is unrestricted. Its automatic keys skip orphans, too, or a server
** would give one user's rows to another. Statements outlive changes of the rules, so only the schema may decide their code.
*/
static Table *unloadedRules(sqlite3 *db, const Table *pTab){
  METER_FREE(db);
  return db==rls.db ? 0 : sqlite3HashFind(&pTab->pSchema->tblHash, "debros_rules");
}
#endif

/* The child's column that refers to the parent's INTEGER PRIMARY KEY, or -1. */
static int childColumnOf(sqlite3 *db, FKey *pKey, Table *pParent){
  int i;
  if( pParent->iPKey<0 || (pKey->pFrom==pParent && db!=rls.db SINCE_9(&& !unloadedRules(db, pParent))) ) return -1;
  for(i=0; i<pKey->nCol; i++){
    const char *zParent = parentColumnOf(pKey, pParent, i);
    if( sqlite3_stricmp(zParent, pParent->aCol[pParent->iPKey].zCnName)==0 ) return pKey->aCol[i].iFrom;
  }
  return -1;
}

/* An index that has all keys of the column in numeric order, or 0. Without numeric affinity, '10' is a key, too. */
static Index *indexOfKeys(Table *pChild, int iCol){
  Index *p = pChild->pIndex;
  if( !sqlite3IsNumericAffinity(pChild->aCol[iCol].affinity) ) return 0;
  while( p && (p->aiColumn[0]!=iCol || p->pPartIdxWhere) ) p = p->pNext;
  return p;
}

/* Raises regKey above the keys in a child's column. Like SQLite's own checks, this sees the rows that rules hide. */
static void codeAboveChildren(Parse *pParse, FKey *pKey, int iCol, int regKey, int regSuspect){
  Table *pChild = pKey->pFrom;
  Vdbe *v = pParse->pVdbe;
  Index *pIdx = indexOfKeys(pChild, iCol);
  const int isOrdered = pIdx || iCol==pChild->iPKey;
  const int isBackward = isOrdered && !(pIdx && pIdx->aSortOrder[0]);
  const int iDb = sqlite3SchemaToIndex(pParse->db, pChild->pSchema);
  const int iCur = pParse->nTab++;
  const int regMax = ++pParse->nMem;
  const int regChild = ++pParse->nMem;
  const int next = sqlite3VdbeMakeLabel(pParse);
  const int done = sqlite3VdbeMakeLabel(pParse);
  int addrLoop;
  if( !isOrdered && !isGuardedKey(pParse->db, pKey) ){
    /* A scan for every row would make a bulk load quadratic. */
    sqlite3VdbeAddOp2(v, OP_IfPos, regSuspect, sqlite3VdbeCurrentAddr(v)+2);
    sqlite3VdbeGoto(v, done);
  }
  sqlite3VdbeAddInt64(v, regMax, CHILD_KEY_MAX);
  if( pIdx ){
    sqlite3TableLock(pParse, iDb, pChild->tnum, 0, pChild->zName);
    sqlite3VdbeAddOp3(v, OP_OpenRead, iCur, pIdx->tnum, iDb);
    sqlite3VdbeSetP4KeyInfo(pParse, pIdx);
  }else{
    sqlite3OpenTable(pParse, iCur, iDb, pChild, OP_OpenRead);
  }
  if( isOrdered ){
    sqlite3VdbeAddOp4Int(v, isBackward ? OP_SeekLE : OP_SeekGE, iCur, done, regMax, 1);
  }else{
    sqlite3VdbeAddOp2(v, OP_Rewind, iCur, done);
  }
  addrLoop = sqlite3VdbeCurrentAddr(v);
  if( pIdx ){
    sqlite3VdbeAddOp3(v, OP_Column, iCur, 0, regChild);
    sqlite3VdbeAddOp2(v, OP_IsNull, regChild, done);
  }else{
    sqlite3ExprCodeGetColumnOfTable(v, pChild, iCur, iCol, regChild);
  }
  sqlite3VdbeAddOp2(v, OP_MustBeInt, regChild, next);
  sqlite3VdbeAddOp3(v, OP_Gt, regMax, next, regChild);
  sqlite3VdbeAddOp3(v, OP_Lt, regKey, isOrdered ? done : next, regChild);
  sqlite3VdbeAddOp2(v, OP_IntCopy, regChild, regKey);
  sqlite3VdbeAddOp2(v, OP_AddImm, regKey, 1);
  sqlite3VdbeResolveLabel(v, next);
  sqlite3VdbeAddOp2(v, isBackward ? OP_Prev : OP_Next, iCur, addrLoop);
  sqlite3VdbeResolveLabel(v, done);
  sqlite3VdbeAddOp1(v, OP_Close, iCur);
}

/* Called for a child row that is written. SQLite does not count its violation if the transaction has dropped the parent. */
static void codeWaitingChild(Parse *pParse, FKey *pKey){
  sqlite3 *db = pParse->db;
  if( !isCheckedAtCommit(db, pKey) || !(pKey->isDeferred || (db->flags & SQLITE_DeferFKs)) ) return;
  sqlite3VdbeAddOp3(pParse->pVdbe, OP_FkCounter, 0, 0, 1);
}

/*
** Called by an OP_NewRowid whose key is above all others. Sets its register P4 if orphans may refer to that key: to 1 if the
** table is empty, and to -1 while deleting a row keeps its children, or for a restricted caller, whom adoption.c would reject,
** or if P5 says that there are unloaded rules.
** Not while a violation is pending, because a child that was written first may be waiting for this very key.
*/
static void suspectOrphans(Vdbe *v, const VdbeOp *pOp, int isEmpty){
  const sqlite3 *db = v->db;
  if( pOp->p4type!=P4_INT32 || !(isEmpty || db->keepsChildren || db==rls.db SINCE_9(|| pOp->p5)) ) return;
  if( v->nFkConstraint || db->nDeferredCons || db->nDeferredImmCons || db->hasWaitingChild ) return;
  sqlite3VdbeMemSetInt64(&v->aMem[pOp->p4.i], isEmpty ? 1 : -1);
}

#ifndef DEBROS_DEFAULT_KEYS
/* OP_NewRowid, except that it starts above the keys of suspected orphans. Later builds have automatic-keys.c. */
static void codeNewKey(Parse *pParse, Table *pTab, int iCur, int regKey, int regAutoinc){
  Vdbe *v = pParse->pVdbe;
  FKey *pKey = (pParse->db->flags & SQLITE_ForeignKeys) ? sqlite3FkReferences(pTab) : 0;
  int regSuspect, regLeast, addrOnce, done;
  while( pKey && childColumnOf(pParse->db, pKey, pTab)<0 ) pKey = pKey->pNextTo;
  if( pKey==0 ){
    sqlite3VdbeAddOp3(v, OP_NewRowid, iCur, regKey, regAutoinc);
    return;
  }
  regSuspect = ++pParse->nMem;
  regLeast = ++pParse->nMem;
  done = sqlite3VdbeMakeLabel(pParse);
  sqlite3VdbeAddOp2(v, OP_Integer, 0, regSuspect);
  sqlite3VdbeAddOp4Int(v, OP_NewRowid, iCur, regKey, regAutoinc, regSuspect);
  sqlite3VdbeAddOp2(v, OP_IfNot, regSuspect, done);
  addrOnce = sqlite3VdbeAddOp0(v, OP_Once);
  sqlite3VdbeAddOp2(v, OP_IntCopy, regKey, regLeast);
  for(; pKey; pKey=pKey->pNextTo){
    const int iCol = childColumnOf(pParse->db, pKey, pTab);
    if( iCol>=0 ) codeAboveChildren(pParse, pKey, iCol, regLeast, regSuspect);
  }
  sqlite3VdbeJumpHere(v, addrOnce);
  sqlite3VdbeAddOp3(v, OP_Ge, regLeast, done, regKey);
  sqlite3VdbeAddOp2(v, OP_IntCopy, regLeast, regKey);
  sqlite3VdbeResolveLabel(v, done);
}
#endif
