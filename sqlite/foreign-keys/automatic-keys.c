/*
** From feature level 9: automatic keys step over the keys that orphans use. Starting above them all, as in orphans.c, would
** let a user who writes one child with a huge key decide all later keys of its parent.
*/

/*** The rules of an unrestricted caller ***/

/* Whether a rule of the child table may read the key. */
static int readsKey(const char *zRule, const FKey *pKey){
  const Table *pChild = pKey->pFrom;
  int i;
  for(i=0; i<pKey->nCol; i++){
    const int iCol = pKey->aCol[i].iFrom;
    const int hasOtherNames = iCol==pChild->iPKey || (pChild->tabFlags & TF_HasGenerated);
    if( hasOtherNames || mentions(zRule, pChild->aCol[iCol].zCnName) ) return 1;
  }
  return 0;
}

static int usesView(Schema *pSchema, const char *zTable, const char *zRule){
  HashElem *p;
  for(p=sqliteHashFirst(&pSchema->tblHash); p; p=sqliteHashNext(p)){
    const Table *pView = sqliteHashData(p);
    if( IsView(pView) && (sqlite3_stricmp(zTable, pView->zName)==0 || mentions(zRule, pView->zName)) ) return 1;
  }
  return 0;
}

/* The arguments of guardsKey(): a row of debros_rules, and what is known about the key when the statement is compiled. */
enum { ARG_TABLE, ARG_ACTION, ARG_RULE, ARG_DB, ARG_CHILD, ARG_KEY, ARG_BEHIND_VIEWS, GUARD_ARGS };

/* A SQL function: isGuardedKey() for one rule. */
static void guardsKey(sqlite3_context *pCtx, int nArg, sqlite3_value **apArg){
  sqlite3 *db = sqlite3_context_db_handle(pCtx);
  Schema *pSchema = db->aDb[sqlite3_value_int(apArg[ARG_DB])].pSchema;
  const char *zTable = (const char*)sqlite3_value_text(apArg[ARG_TABLE]);
  const char *zAction = (const char*)sqlite3_value_text(apArg[ARG_ACTION]);
  const char *zRule = (const char*)sqlite3_value_text(apArg[ARG_RULE]);
  const char *zChild = (const char*)sqlite3_value_text(apArg[ARG_CHILD]);
  const int isBehind = sqlite3_value_int(apArg[ARG_BEHIND_VIEWS]);
  const Table *pChild;
  const FKey *pKey;
  int i;
  (void)nArg;
  meterAdd(sqlite3_value_bytes(apArg[ARG_RULE]) + (isBehind ? pSchema->tblHash.count : 0));
  METER_FREE(db);                     /* the order of a hash table differs between replicas */
  pChild = zChild ? sqlite3HashFind(&pSchema->tblHash, zChild) : 0;
  pKey = pChild && IsOrdinaryTable(pChild) ? pChild->u.tab.pFKey : 0;
  for(i=sqlite3_value_int(apArg[ARG_KEY]); pKey && i>0; i--) pKey = pKey->pNextFrom;
  sqlite3_result_int(pCtx, pKey==0
    || (sqlite3_stricmp(zTable, zChild)==0 && sqlite3_stricmp(zAction, "insert")!=0 && readsKey(zRule, pKey))
    || mentions(zRule, zChild)
    || (isBehind && usesView(pSchema, zTable, zRule)));
}

/* Jumps unless one of the unloaded rules may read the key. They are read once for each run of the statement. */
static void codeUnlessRuled(Parse *pParse, FKey *pKey, int unruled){
  static FuncDef guards = {GUARD_ARGS, SQLITE_UTF8, 0, 0, guardsKey, 0, 0, 0, "debros_guards_key", {0}};
  static const char *const azColumn[] = {[ARG_TABLE] = "on_table", [ARG_ACTION] = "action", [ARG_RULE] = "allow"};
  Table *pChild = pKey->pFrom;
  Table *pRules = unloadedRules(pParse->db, pChild);
  Vdbe *v = pParse->pVdbe;
  const int iDb = sqlite3SchemaToIndex(pParse->db, pChild->pSchema);
  const int regRuled = pParse->nMem + 1;
  const int regArgs = regRuled + 1;
  const FKey *p;
  int aiCol[ArraySize(azColumn)], i, iKey = 0, iCur, addrOnce, addrLoop, done;
  METER_FREE(pParse->db);
  for(i=0; i<ArraySize(azColumn); i++){
    aiCol[i] = IsOrdinaryTable(pRules) ? sqlite3ColumnIndex(pRules, azColumn[i]) : -1;
    if( aiCol[i]<0 ) return;
  }
  for(p=pChild->u.tab.pFKey; p!=pKey; p=p->pNextFrom) iKey++;
  pParse->nMem += 1 + GUARD_ARGS;
  iCur = pParse->nTab++;
  done = sqlite3VdbeMakeLabel(pParse);
  addrOnce = sqlite3VdbeAddOp0(v, OP_Once);
  sqlite3VdbeAddOp2(v, OP_Integer, 0, regRuled);
  sqlite3VdbeMultiLoad(v, regArgs+ARG_DB, "isiiX", iDb, pChild->zName, iKey, isBehindViews(pChild));
  sqlite3OpenTable(pParse, iCur, iDb, pRules, OP_OpenRead);
  addrLoop = sqlite3VdbeAddOp2(v, OP_Rewind, iCur, done) + 1;
  for(i=0; i<ArraySize(azColumn); i++) sqlite3ExprCodeGetColumnOfTable(v, pRules, iCur, aiCol[i], regArgs+i);
  sqlite3VdbeAddFunctionCall(pParse, 0, regArgs, regRuled, GUARD_ARGS, &guards, 0);
  sqlite3VdbeAddOp2(v, OP_If, regRuled, done);
  sqlite3VdbeAddOp2(v, OP_Next, iCur, addrLoop);
  sqlite3VdbeResolveLabel(v, done);
  sqlite3VdbeAddOp1(v, OP_Close, iCur);
  sqlite3VdbeJumpHere(v, addrOnce);
  sqlite3VdbeAddOp2(v, OP_IfNot, regRuled, unruled);
}

/*** Finding orphans ***/

static int canLookUp(Table *pChild, int iCol){
  return iCol==pChild->iPKey || indexOfKeys(pChild, iCol);
}

/* Whether the key's orphans are stepped over whatever the unloaded rules say. */
static int isAlwaysAvoided(sqlite3 *db, FKey *pKey, int iCol){
  return isGuardedKey(db, pKey) || (db->keepsChildren && (db->flags & SQLITE_ForeignKeys) && canLookUp(pKey->pFrom, iCol));
}

/* Like childColumnOf(), but only for a key whose orphans may have to be stepped over. */
static int avoidedColumnOf(sqlite3 *db, FKey *pKey, Table *pParent){
  const int iCol = childColumnOf(db, pKey, pParent);
  return iCol>=0 && (unloadedRules(db, pParent) || isAlwaysAvoided(db, pKey, iCol)) ? iCol : -1;
}

/* Opens the index, or else the table. Like SQLite's own checks, the cursor sees the rows that rules hide. */
static int codeOpenChild(Parse *pParse, Table *pChild, Index *pIdx){
  const int iDb = sqlite3SchemaToIndex(pParse->db, pChild->pSchema);
  const int iCur = pParse->nTab++;
  if( pIdx ){
    sqlite3TableLock(pParse, iDb, pChild->tnum, 0, pChild->zName);
    sqlite3VdbeAddOp3(pParse->pVdbe, OP_OpenRead, iCur, pIdx->tnum, iDb);
    sqlite3VdbeSetP4KeyInfo(pParse, pIdx);
  }else{
    sqlite3OpenTable(pParse, iCur, iDb, pChild, OP_OpenRead);
  }
  return iCur;
}

/* Sets regUsed if a child has the key in regKey. For a column that canLookUp(). */
static void codeLookUpOrphan(Parse *pParse, FKey *pKey, int iCol, int regKey, int regUsed){
  Vdbe *v = pParse->pVdbe;
  Index *pIdx = indexOfKeys(pKey->pFrom, iCol);
  const int iCur = codeOpenChild(pParse, pKey->pFrom, pIdx);
  const int done = sqlite3VdbeMakeLabel(pParse);
  if( pIdx ) sqlite3VdbeAddOp4Int(v, OP_NotFound, iCur, done, regKey, 1);
  else sqlite3VdbeAddOp3(v, OP_NotExists, iCur, done, regKey);
  if( !isAlwaysAvoided(pParse->db, pKey, iCol) ) codeUnlessRuled(pParse, pKey, done);
  sqlite3VdbeAddOp2(v, OP_Integer, 1, regUsed);
  sqlite3VdbeResolveLabel(v, done);
  sqlite3VdbeAddOp1(v, OP_Close, iCur);
}

/*
** Adds the keys from regLeast upwards to a RowSet, for any other column. If it has an index, that spares the smaller numbers.
** Text such as '10' comes after all numbers, so it is still found.
*/
static void codeCollectOrphans(Parse *pParse, FKey *pKey, int iCol, int regLeast, int regSet){
  Vdbe *v = pParse->pVdbe;
  Index *pIdx = pKey->pFrom->pIndex;
  const int regChild = ++pParse->nMem;
  const int next = sqlite3VdbeMakeLabel(pParse);
  const int close = sqlite3VdbeMakeLabel(pParse);
  const int done = sqlite3VdbeMakeLabel(pParse);
  int iCur, isBackward, addrLoop;
  while( pIdx && (pIdx->aiColumn[0]!=iCol || pIdx->pPartIdxWhere) ) pIdx = pIdx->pNext;
  isBackward = pIdx && pIdx->aSortOrder[0];
  if( !isAlwaysAvoided(pParse->db, pKey, iCol) ) codeUnlessRuled(pParse, pKey, done);
  iCur = codeOpenChild(pParse, pKey->pFrom, pIdx);
  if( pIdx ){
    sqlite3VdbeAddOp4Int(v, isBackward ? OP_SeekLE : OP_SeekGE, iCur, close, regLeast, 1);
    addrLoop = sqlite3VdbeAddOp3(v, OP_Column, iCur, 0, regChild);
  }else{
    addrLoop = sqlite3VdbeAddOp2(v, OP_Rewind, iCur, close) + 1;
    sqlite3ExprCodeGetColumnOfTable(v, pKey->pFrom, iCur, iCol, regChild);
  }
  sqlite3VdbeAddOp2(v, OP_MustBeInt, regChild, next);
  sqlite3VdbeAddOp3(v, OP_Lt, regLeast, next, regChild);
  sqlite3VdbeAddOp2(v, OP_RowSetAdd, regSet, regChild);
  sqlite3VdbeResolveLabel(v, next);
  sqlite3VdbeAddOp2(v, isBackward ? OP_Prev : OP_Next, iCur, addrLoop);
  sqlite3VdbeResolveLabel(v, close);
  sqlite3VdbeAddOp1(v, OP_Close, iCur);
  sqlite3VdbeResolveLabel(v, done);
}

/* Sets regUsed if the RowSet has the key in regKey, which never decreases. regTaken is the last key that was taken out. */
static void codeTakeOrphans(Parse *pParse, int regSet, int regTaken, int regKey, int regUsed){
  Vdbe *v = pParse->pVdbe;
  const int done = sqlite3VdbeMakeLabel(pParse);
  const int addrLoop = sqlite3VdbeAddOp3(v, OP_Ge, regKey, 0, regTaken);
  sqlite3VdbeAddOp3(v, OP_RowSetRead, regSet, done, regTaken);
  sqlite3VdbeGoto(v, addrLoop);
  sqlite3VdbeJumpHere(v, addrLoop);
  sqlite3VdbeAddOp3(v, OP_Ne, regKey, done, regTaken);
  sqlite3VdbeAddOp2(v, OP_Integer, 1, regUsed);
  sqlite3VdbeResolveLabel(v, done);
}

/*** The key ***/

/* The first key of an empty table is above all children, since most keys are not looked at again once it has rows. */
static void codeFirstKey(Parse *pParse, Table *pTab, int regKey, int regSuspect){
  Vdbe *v = pParse->pVdbe;
  const int done = sqlite3VdbeMakeLabel(pParse);
  FKey *p;
  sqlite3VdbeAddOp2(v, OP_IfPos, regSuspect, sqlite3VdbeCurrentAddr(v)+2);
  sqlite3VdbeGoto(v, done);
  for(p=sqlite3FkReferences(pTab); p; p=p->pNextTo){
    const int iCol = childColumnOf(pParse->db, p, pTab);
    if( iCol>=0 ) codeAboveChildren(pParse, p, iCol, regKey, regSuspect);
  }
  sqlite3VdbeResolveLabel(v, done);
}

/* OP_NewRowid, except that it skips the keys of suspected orphans. A statement scans a child table only for its first row. */
static void codeNewKey(Parse *pParse, Table *pTab, int iCur, int regKey, int regAutoinc){
  sqlite3 *db = pParse->db;
  Vdbe *v = pParse->pVdbe;
  const int isEnforced = (db->flags & SQLITE_ForeignKeys)!=0;
  const int regSuspect = pParse->nMem + 1;
  const int regLeast = regSuspect + 1, regSet = regSuspect + 2, regTaken = regSuspect + 3;
  const int regUsed = regSuspect + 4, regLargest = regSuspect + 5;
  int hasChildren = 0, addrOnce, addrLoop, found, done;
  FKey *p;
  for(p=sqlite3FkReferences(pTab); p; p=p->pNextTo){
    hasChildren |= (isEnforced ? childColumnOf(db, p, pTab) : avoidedColumnOf(db, p, pTab))>=0;
  }
  if( !hasChildren ){
    sqlite3VdbeAddOp3(v, OP_NewRowid, iCur, regKey, regAutoinc);
    return;
  }
  pParse->nMem = regLargest;
  found = sqlite3VdbeMakeLabel(pParse);
  done = sqlite3VdbeMakeLabel(pParse);
  sqlite3VdbeAddOp2(v, OP_Integer, 0, regSuspect);
  sqlite3VdbeAddOp4Int(v, OP_NewRowid, iCur, regKey, regAutoinc, regSuspect);
  sqlite3VdbeChangeP5(v, unloadedRules(db, pTab)!=0);
  sqlite3VdbeAddOp2(v, OP_IfNot, regSuspect, done);

  addrOnce = sqlite3VdbeAddOp0(v, OP_Once);
  sqlite3VdbeAddOp2(v, OP_IntCopy, regKey, regLeast);
  if( isEnforced ) codeFirstKey(pParse, pTab, regLeast, regSuspect);
  sqlite3VdbeAddOp2(v, OP_Null, 0, regSet);
  sqlite3VdbeAddInt64(v, regTaken, SMALLEST_INT64);
  sqlite3VdbeAddInt64(v, regLargest, LARGEST_INT64);
  for(p=sqlite3FkReferences(pTab); p; p=p->pNextTo){
    const int iCol = avoidedColumnOf(db, p, pTab);
    if( iCol>=0 && !canLookUp(p->pFrom, iCol) ) codeCollectOrphans(pParse, p, iCol, regLeast, regSet);
  }
  sqlite3VdbeJumpHere(v, addrOnce);
  sqlite3VdbeAddOp3(v, OP_Le, regLeast, sqlite3VdbeCurrentAddr(v)+2, regKey);
  sqlite3VdbeAddOp2(v, OP_IntCopy, regKey, regLeast);

  addrLoop = sqlite3VdbeAddOp2(v, OP_Integer, 0, regUsed);
  codeTakeOrphans(pParse, regSet, regTaken, regLeast, regUsed);
  for(p=sqlite3FkReferences(pTab); p; p=p->pNextTo){
    const int iCol = avoidedColumnOf(db, p, pTab);
    if( iCol>=0 && canLookUp(p->pFrom, iCol) ) codeLookUpOrphan(pParse, p, iCol, regLeast, regUsed);
  }
  sqlite3VdbeAddOp2(v, OP_IfNot, regUsed, found);
  sqlite3VdbeAddOp3(v, OP_Eq, regLargest, found, regLeast);
  sqlite3VdbeAddOp2(v, OP_AddImm, regLeast, 1);
  sqlite3VdbeGoto(v, addrLoop);
  sqlite3VdbeResolveLabel(v, found);
  sqlite3VdbeAddOp2(v, OP_IntCopy, regLeast, regKey);
  sqlite3VdbeResolveLabel(v, done);
}
