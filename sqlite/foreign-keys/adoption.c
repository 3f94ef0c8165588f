/*
** Keeps a restricted caller's new parent from adopting orphans, since rules would then give the caller someone else's rows.
**
** A parent may only take the children that wait for it: those that the caller's own transaction has left without one. SQLite
** merely counts them, and a dangling child would cancel out an orphan. So this remembers which rows they are.
*/

static Fts3Hash waitingChildren = {FTS3_HASH_BINARY, 1};

/*** Which keys are guarded ***/

/* Errs towards true, which only adds a check. SQL has no other way to spell a name, unless it contains a quote. */
static int mentions(const char *zSql, const char *zName){
  const int n = sqlite3Strlen30(zName);
  const char *z;
  if( zSql && strpbrk(zName, "\"'`") ) return 1;
  for(z=zSql; z && *z; z++){
    if( (z==zSql || !IdChar(z[-1])) && sqlite3_strnicmp(z, zName, n)==0 && !IdChar(z[n]) ) return 1;
  }
  return 0;
}

static int isInRules(const char *zName){
  HashElem *p;
  int i;
  for(p=sqliteHashFirst(&rls.targets); p; p=sqliteHashNext(p)){
    const RlsTarget *pTarget = sqliteHashData(p);
    for(i=0; i<RLS_ACTIONS; i++){
      if( mentions(pTarget->azRule[i], zName) ) return 1;
    }
  }
  return 0;
}

static int findTableInSelect(Walker *pWalker, Select *p){
  int i;
  for(i=0; i<p->pSrc->nSrc; i++){
    SrcItem *pItem = &p->pSrc->a[i];
    if( sqlite3_stricmp(pItem->zName, pWalker->u.pTab->zName)==0 ) pWalker->eCode = 1;
    if( !pItem->fg.isUsing ) sqlite3WalkExpr(pWalker, pItem->u3.pOn);
  }
  for(i=0; p->pWith && i<p->pWith->nCte; i++) sqlite3WalkSelect(pWalker, p->pWith->a[i].pSelect);
  return WRC_Continue;
}

/* Whether rules use views, and any view or virtual table reads the table, or a trigger may copy from it. */
static int isBehindViews(Table *pTab){
  Walker walker = {.xExprCallback = sqlite3ExprWalkNoop, .xSelectCallback = findTableInSelect, .u.pTab = pTab};
  HashElem *p;
  int i, usesViews = 0;
  SINCE_9(usesViews = rls.db==0 || pTab->pSchema!=rls.db->aDb[0].pSchema);   /* other connections have no rules to ask */
  for(p=sqliteHashFirst(&pTab->pSchema->tblHash); p; p=sqliteHashNext(p)){
    Table *pView = sqliteHashData(p);
    for(i=0; IsVirtual(pView) && i<pView->u.vtab.nArg; i++) walker.eCode |= mentions(pView->u.vtab.azArg[i], pTab->zName);
    if( !IsView(pView) ) continue;
    usesViews = usesViews || sqlite3HashFind(&rls.targets, pView->zName) || isInRules(pView->zName);
    sqlite3WalkSelect(&walker, pView->u.view.pSelect);
  }
  return usesViews && (walker.eCode || pTab->pTrigger);
}

/* Whether the caller's access may depend on the key. Other keys, such as those of a log without an index, cost nothing. */
static int isGuardedKey(sqlite3 *db, FKey *pKey){
  Table *pChild = pKey->pFrom;
  int action, i;
  if( db!=rls.db ) return 0;
  METER_FREE(db);                     /* the order of a hash table differs between replicas */
  for(action=0; action<RLS_ACTIONS; action++){
    const char *zRule = action==RLS_INSERT ? 0 : rlsRuleOf(pChild, action);
    for(i=0; zRule && i<pKey->nCol; i++){
      const int iCol = pKey->aCol[i].iFrom;
      const int hasOtherNames = iCol==pChild->iPKey || (pChild->tabFlags & TF_HasGenerated);
      if( hasOtherNames || mentions(zRule, pChild->aCol[iCol].zCnName) ) return 1;
    }
  }
  return isInRules(pChild->zName) || isBehindViews(pChild);
}

/*** Waiting children ***/

/* Called when a caller's statement starts. */
static void forgetWaitingChildren(const sqlite3 *db){
  SINCE_9(if( guardsUnenforced(db) && !db->autoCommit ) return);
  if( db==rls.db && db->nDeferredCons==0 && db->nDeferredImmCons==0 ) sqlite3Fts3HashClear(&waitingChildren);
}

/* A SQL function. It gets a record that identifies a key and a child, and whether that child starts to wait or is adopted. */
static void trackChild(sqlite3_context *pCtx, int nArg, sqlite3_value **apArg){
  Fts3Hash *pHash = &waitingChildren;
  const void *pId = sqlite3_value_blob(apArg[0]);
  const int nId = sqlite3_value_bytes(apArg[0]);
  (void)nArg;
  if( pId==0 ) return sqlite3_result_error_nomem(pCtx);
  /* Callers choose the ids, and with them the collisions and the memory. */
  meterAdd(nId + (pHash->ht ? pHash->ht[fts3BinHash(pId, nId) & (pHash->htsize-1)].count : 0));
  if( sqlite3Fts3HashFind(pHash, pId, nId) ) return;
  if( !sqlite3_value_int(apArg[1]) ){
    sqlite3_result_error(pCtx, "FOREIGN KEY constraint failed: rows of a deleted parent still refer to this key", -1);
    sqlite3_result_error_code(pCtx, SQLITE_CONSTRAINT_FOREIGNKEY);
  }else if( sqlite3Fts3HashInsert(pHash, pId, nId, pHash) ){
    sqlite3_result_error_nomem(pCtx);
  }
}

/* Calls trackChild() for the row in the registers from regRow, or else at the cursor. */
static void codeTrackChild(Parse *pParse, FKey *pKey, int iCur, int regRow, int isWaiting){
  static FuncDef track = {2, SQLITE_UTF8, 0, 0, trackChild, 0, 0, 0, "debros_track_child", {0}};
  Vdbe *v = pParse->pVdbe;
  Table *pChild = pKey->pFrom;
  const Index *pPk = HasRowid(pChild) ? 0 : sqlite3PrimaryKeyIndex(pChild);
  const int nPk = pPk ? pPk->nKeyCol : 1;
  const int regArgs = pParse->nMem + 1;
  const int regId = regArgs + 3;
  const FKey *p;
  int i, iKey = 0;
  if( !isGuardedKey(pParse->db, pKey) ) return;
  pParse->nMem += 5 + nPk;
  for(p=pKey; p; p=p->pNextFrom) iKey++;
  sqlite3VdbeAddOp2(v, OP_Integer, pChild->tnum, regId);
  sqlite3VdbeAddOp2(v, OP_Integer, iKey, regId+1);
  for(i=0; i<nPk; i++){
    const int iCol = pPk ? pPk->aiColumn[i] : -1;
    if( regRow ) sqlite3VdbeAddOp2(v, OP_Copy, regRow + 1 + sqlite3TableColumnToStorage(pChild, iCol), regId+2+i);
    else sqlite3ExprCodeGetColumnOfTable(v, pChild, iCur, iCol, regId+2+i);
    if( pPk && pChild->aCol[iCol].affinity==SQLITE_AFF_REAL ) sqlite3VdbeAddOp1(v, OP_RealAffinity, regId+2+i);
  }
  sqlite3VdbeAddOp3(v, OP_MakeRecord, regId, 2+nPk, regArgs);
  sqlite3VdbeAddOp2(v, OP_Integer, isWaiting, regArgs+1);
  sqlite3VdbeAddFunctionCall(pParse, 0, regArgs, regArgs+2, 2, &track, 0);
}

/* Called for a written child without a parent. An update that keeps its key, as a trigger's may, leaves an orphan an orphan. */
static void codeChildWithoutParent(Parse *pParse, FKey *pKey, const int *aiCol, int regNew){
  Vdbe *v = pParse->pVdbe;
  const int regOld = pParse->regUpdated;
  int i, changed, done;
  if( !isGuardedKey(pParse->db, pKey) ) return;
  changed = sqlite3VdbeMakeLabel(pParse);
  done = sqlite3VdbeMakeLabel(pParse);
  for(i=0; regOld && i<pKey->nCol; i++){
    const int offset = 1 + sqlite3TableColumnToStorage(pKey->pFrom, aiCol[i]);
    sqlite3VdbeAddOp3(v, OP_Ne, regOld+offset, changed, regNew+offset);
    sqlite3VdbeChangeP5(v, SQLITE_NULLEQ);
  }
  if( regOld ) sqlite3VdbeGoto(v, done);
  sqlite3VdbeResolveLabel(v, changed);
  codeTrackChild(pParse, pKey, 0, regNew, 1);
  sqlite3VdbeResolveLabel(v, done);
}

/* Whether INSERT ... SELECT * must not copy records directly, which would skip the check. */
static int mayAdopt(const sqlite3 *db, Table *pParent){
  return db==rls.db && sqlite3FkReferences(pParent)!=0;
}

/* Called for a parent row with a new key. Fails the statement if a child refers to that key without waiting for it. */
static void codeAdoptionCheck(Parse *pParse, Table *pParent, FKey *pKey, int regNew){
  const int wasQuiet = pParse->disableTriggers;
  RlsScope children;
  Index *pIdx = 0;
  int *aiCol = 0;
  int isMismatch;
  if( !isGuardedKey(pParse->db, pKey) ) return;
  pParse->disableTriggers = 1;        /* SQLite does not report a mismatched key for every insert */
  isMismatch = sqlite3FkLocateIndex(pParse, pParent, pKey, &pIdx, &aiCol);
  pParse->disableTriggers = wasQuiet;
  if( isMismatch ) return;
  memset(&children, 0, sizeof(children));
  rlsAddToScope(&children, pKey->pFrom, 0, pParse->nTab++);
  fkScanChildren(pParse, &children.list, pParent, pIdx, pKey, aiCol, regNew, 0);
  sqlite3DbFree(pParse->db, aiCol);
}
