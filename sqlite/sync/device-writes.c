/*
** The statements of a sync client, on its device and later in the cluster. device-writes.ts lists where SQLite calls this
** file, and src/sql/conflicts/device-scope.ts uses it.
**
** - They see only the rows that pass the client's filter, which is one more guard of row-security.c.
** - They cannot read the columns that the client omits, nor rowids that differ between copies of a table.
** - The keys of the rows that they change are reported, so that both runs can be compared.
**
** All of that is about the statement itself. Triggers, rules and foreign keys see everything. Only the rows that they
** remove are reported.
*/

enum { DEV_OFF, DEV_QUERY, DEV_WRITE, DEV_FIRST_WRITE };

/*
** A row has got its key; UPDATE or DELETE has found it; REPLACE has removed it, and with it its omitted columns; a foreign
** key now refers to it. For the others, see devTellRemoved() and devTellNullKey().
*/
enum { ROW_KEYED, ROW_FOUND, ROW_RESET, ROW_PARENT, ROW_REMOVED, ROW_REMOVED_KEY, ROW_NULL_KEY };

#define DEV_CONFLICT "write conflict: "

/* What a client has of a table. */
typedef struct DevPart {
  char *zWhere;
  Hash omitted;                       /* Its data are its keys */
  char zName[];
} DevPart;

static struct {
  int mode;
  Hash parts;
  /* Returns whether it wants the texts of the next row, too. See devTell() */
  int (*xTell)(int event, u32 key, u32 row, const char *zKey, const char *zFrom);
  int wantsTexts;
  int isLastRowidLocal;
} dev;

/* Like rlsRestricts(), for any caller. */
static int devIsOwn(Parse *pParse){
  sqlite3 *db = pParse->db;
  return dev.mode && rls.nTrust==0 && rls.pTest==0 && pParse->pOuterParse==0 && db->nVdbeExec==0 && db->xAuth!=0
      && !db->init.busy;
}

static DevPart *devPartOf(const Table *pTab){
  return IsOrdinaryTable(pTab) && !(pTab->tabFlags & TF_Ephemeral) ? sqlite3HashFind(&dev.parts, pTab->zName) : 0;
}

/* Rows are synced by their primary key, so each copy of such a table numbers them in its own way. */
static int devHasLocalRowids(const Table *pTab){
  return IsOrdinaryTable(pTab) && HasRowid(pTab) && pTab->iPKey<0 && (pTab->tabFlags & TF_HasPrimaryKey);
}

/*** Columns ***/

/* iCol is negative for the rowid. */
static int devHides(Parse *pParse, const Table *pTab, int iCol){
  DevPart *pPart;
  if( !devIsOwn(pParse) ) return 0;
  if( iCol<0 ) return dev.mode!=DEV_QUERY && devHasLocalRowids(pTab);
  assert( iCol<pTab->nCol );
  pPart = devPartOf(pTab);
  return pPart && sqlite3HashFind(&pPart->omitted, pTab->aCol[iCol].zCnName);
}

#define DEV_ROWID "the rowids of %s differ between a local replica and the cluster: use its primary key"

static void devUse(Parse *pParse, const Table *pTab, int iCol){
  if( !devHides(pParse, pTab, iCol) ) return;
  if( iCol<0 ){
    sqlite3ErrorMsg(pParse, DEV_ROWID, pTab->zName);
  }else{
    sqlite3ErrorMsg(pParse, "%s.%s is not synced, so it can be written but not read: add it to the replica's columns",
                    pTab->zName, pTab->aCol[iCol].zCnName);
  }
}

/* The items with which SQLite looks for the children of a foreign key have no mark. */
static void devUseItem(Parse *pParse, const SrcItem *pItem, int iCol){
  if( pItem->fg.isOwn ) devUse(pParse, pItem->pSTab, iCol);
}

/* Whether last_insert_rowid() has failed. */
static int devRefusesLastRowid(sqlite3_context *pCtx){
  if( !dev.isLastRowidLocal || !pCtx->pVdbe->ownOp || pCtx->pVdbe->nFrame>0 ) return 0;
  sqlite3_result_error(pCtx, "last_insert_rowid() differs between a local replica and the cluster, unless the table has an "
                             "INTEGER PRIMARY KEY: use the row's primary key", -1);
  return 1;
}

/*** Filters ***/

/* Called for each table that a statement reads, updates or deletes from. */
static void devRead(Parse *pParse, SrcItem *pItem){
  DevPart *pPart;
  if( !devIsOwn(pParse) ) return;
  pPart = devPartOf(pItem->pSTab);
  pItem->fg.isOwn = 1;
  if( pPart && pPart->zWhere ) pItem->fg.isRuled = 1;
}

/* A filter comes from the client, but is compiled like a rule. So it must not reach any other row. */
static int devCheckFilter(Walker *pWalker, Expr *p){
  if( ExprUseXSelect(p) || (p->op==TK_FUNCTION && !rlsIsAllowedFunction(p->u.zToken)) ){
    sqlite3ErrorMsg(pWalker->pParse, "it may only compare columns");
    return WRC_Abort;
  }
  return WRC_Continue;
}

/* Appends the terms of the table's filter. They come after those of the rules, so they never see a hidden row. */
static ExprList *devAppendFilter(Parse *pParse, ExprList *pTerms, Table *pTab, RlsRows *pRows){
  DevPart *pPart = devPartOf(pTab);
  Expr *pFilter;
  Walker w;
  if( pPart==0 || pPart->zWhere==0 || pParse->nErr ) return pTerms;
  pFilter = rlsParseRule(pParse, pPart->zWhere);
  if( pFilter && sqlite3ExprDeferredDelete(pParse, pFilter) ) pFilter = 0;
  memset(&w, 0, sizeof(w));
  w.pParse = pParse;
  w.xExprCallback = devCheckFilter;
  sqlite3WalkExpr(&w, pFilter);
  if( pFilter && pParse->nErr==0 ){
    u64 flags = pParse->db->flags;
    Table *pTriggerTab = pParse->pTriggerTab;
    pParse->db->flags &= ~(u64)SQLITE_DqsDML;
    pParse->pTriggerTab = 0;
    rlsResolve(pParse, pFilter, pTab, RLS_READ, pRows);
    pParse->pTriggerTab = pTriggerTab;
    pParse->db->flags |= flags & SQLITE_DqsDML;
  }
  if( pParse->nErr==0 ) return rlsAppendTerms(pParse, pTerms, pFilter, -2);
  sqlite3ErrorMsg(pParse, "the replica's filter for %s is wrong: %s", pTab->zName, pParse->zErrMsg);
  return pTerms;
}

/* DO UPDATE and REPLACE reach their row without a loop. A hidden row is left to the rules, whatever the filter says. */
static void devCodeGuard(Parse *pParse, Table *pTab, int iCursor){
  Vdbe *v = pParse->pVdbe;
  RlsRows rows = {iCursor, iCursor, 0, 0};
  ExprList *pFilter = devIsOwn(pParse) ? devAppendFilter(pParse, 0, pTab, &rows) : 0;
  int addrOutside, addrEnd;
  if( pFilter==0 || sqlite3ParserAddCleanup(pParse, sqlite3ExprListDeleteGeneric, pFilter)==0 ) return;
  addrOutside = sqlite3VdbeMakeLabel(pParse);
  addrEnd = sqlite3VdbeMakeLabel(pParse);
  if( rlsRestricts(pParse) ){
    const char *zRule = rlsRuleOf(pTab, RLS_READ);
    Expr *pRule = rlsRule(pParse, pTab, RLS_READ, zRule ? zRule : "0", &rows);
    if( pRule==0 ) return;
    if( ExprHasProperty(pRule, EP_Subquery) ) rlsCodeEvent(pParse, EVENT_BARRIER, 0);
    sqlite3ExprIfFalse(pParse, pRule, addrEnd, SQLITE_JUMPIFNULL);
  }
  rlsCodeTerms(pParse, pFilter, addrOutside);
  sqlite3VdbeGoto(v, addrEnd);
  sqlite3VdbeResolveLabel(v, addrOutside);
  sqlite3MayAbort(pParse);
  sqlite3VdbeAddOp4(v, OP_Halt, codeFor(REASON_WRITE_CONFLICT), OE_Abort, 0, sqlite3MPrintf(pParse->db,
      DEV_CONFLICT "a row of %s outside of the replica's filter has the same key. Use another key", pTab->zName), P4_DYNAMIC);
  sqlite3VdbeResolveLabel(v, addrEnd);
}

/*** Compiling writes ***/

/* Called with the table of INSERT, UPDATE and DELETE. An upsert comes here twice. */
static void devWrite(Parse *pParse, SrcItem *pItem, int op){
  Vdbe *v = devIsOwn(pParse) ? sqlite3GetVdbe(pParse) : 0;
  if( v==0 ) return;
  if( v->ownOp==0 ) v->ownOp = op;
  if( op!=TK_INSERT ) devRead(pParse, pItem);
}

/* Whether the text alone decides which row comes at which position, as with VALUES. Call this before it is compiled. */
static int devIsFixed(const Select *pSelect){
  const Select *p;
  for(p=pSelect; p; p=p->pPrior){
    if( p->pSrc->nSrc>1 || (p->pSrc->nSrc==1 && !p->pSrc->a[0].fg.viaCoroutine) ) return 0;
    if( pSelect->pPrior && (p->pWhere || (p->pPrior && p->op!=TK_ALL)) ) return 0;
  }
  return 1;
}

/* The columns of the primary key. Returns their number. */
static int devKeyOf(Table *pTab, const i16 **paiColumn){
  Index *pPk = pTab->iPKey<0 ? sqlite3PrimaryKeyIndex(pTab) : 0;
  *paiColumn = pPk ? pPk->aiColumn : &pTab->iPKey;
  return pPk ? pPk->nKeyCol : pTab->iPKey>=0;
}

/* The position of a column among the values of an INSERT, or -1. aMap: see aTabColMap in sqlite3Insert(). */
static int devValueOf(const Table *pTab, const int *aMap, int iCol){
  int i, iValue = 0;
  if( aMap ) return aMap[iCol]-1;
  for(i=0; i<iCol; i++) iValue += !(pTab->aCol[i].colFlags & COLFLAG_NOINSERT);
  return pTab->aCol[iCol].colFlags & COLFLAG_NOINSERT ? -1 : iValue;
}

/* Whether a compiled SELECT takes each key from stored columns and constants, so that a key names its row anywhere. */
static int devCopiesKeys(Table *pTab, const int *aMap, const Select *pSelect){
  const i16 *aiKey;
  int i, nKey = devKeyOf(pTab, &aiKey);
  for(i=0; i<nKey; i++){
    int iValue = devValueOf(pTab, aMap, aiKey[i]);
    const Expr *p = iValue>=0 && iValue<pSelect->pEList->nExpr ? pSelect->pEList->a[iValue].pExpr : 0;
    if( p==0 || pSelect->pPrior ) return 0;
    if( rlsIsLiteral(p) ) continue;
    if( (p->op!=TK_COLUMN && p->op!=TK_AGG_COLUMN) || !ExprUseYTab(p) || p->y.pTab==0 ) return 0;
    if( !IsOrdinaryTable(p->y.pTab) || (p->y.pTab->tabFlags & TF_Ephemeral) ) return 0;
  }
  return 1;
}

/* Called when the source of an INSERT has been compiled. pSelect is 0 if it is fixed. */
static void devInsert(Parse *pParse, Table *pTab, const int *aMap, const Select *pSelect){
  Vdbe *v = pParse->pVdbe;
  int i, isPositional;
  if( !devIsOwn(pParse) || !IsOrdinaryTable(pTab) ) return;
  isPositional = pSelect && !devCopiesKeys(pTab, aMap, pSelect)
      && (pSelect->pPrior || pSelect->pGroupBy || !(pSelect->selFlags & SF_Aggregate));
  v->setsOmitted = 1;
  for(i=0; i<pTab->nCol; i++){
    if( pTab->aCol[i].colFlags & COLFLAG_GENERATED ) continue;
    if( devValueOf(pTab, aMap, i)<0 ) v->setsOmitted &= !devHides(pParse, pTab, i);
    else if( isPositional ) v->identifying |= MASKBIT(MIN(i, BMS-1));
  }
}

/*** Changed rows ***/

typedef int (*DevRead)(sqlite3*, int, sqlite3_value**);

/* FNV-1a. */
static u64 devMix(u64 hash, const void *bytes, int n){
  int i;
  for(i=0; i<n; i++) hash = (hash ^ ((const u8*)bytes)[i]) * 0x100000001b3ULL;
  return hash;
}

/* Every bit depends on all others, because hashes are also added up. */
static u32 devFold(u64 hash){
  hash = (hash ^ hash>>32) * 0xd6e8feb86659fd93ULL;
  return (u32)((hash ^ hash>>32) * 0xd6e8feb86659fd93ULL >> 32);
}

static u64 devMixColumn(u64 hash, sqlite3 *db, DevRead xRead, int iCol){
  sqlite3_value *pValue;
  i64 head[2] = {SQLITE_NULL, 0};
  const void *bytes = 0;
  if( xRead(db, iCol, &pValue)==SQLITE_OK ) head[0] = sqlite3_value_type(pValue);
  if( head[0]==SQLITE_INTEGER ){
    head[1] = sqlite3_value_int64(pValue);
  }else if( head[0]==SQLITE_FLOAT ){
    double real = sqlite3_value_double(pValue);
    memcpy(&head[1], &real, sizeof(real));
  }else if( head[0]!=SQLITE_NULL ){
    bytes = head[0]==SQLITE_TEXT ? sqlite3_value_text(pValue) : sqlite3_value_blob(pValue);
    head[1] = sqlite3_value_bytes(pValue);
  }
  return devMix(devMix(hash, head, sizeof(head)), bytes, bytes ? (int)head[1] : 0);
}

static u64 devHashName(const Table *pTab){
  return devMix(0xcbf29ce484222325ULL, pTab->zName, sqlite3Strlen30(pTab->zName));
}

static u64 devHashKey(sqlite3 *db, Table *pTab, DevRead xRead){
  u64 hash = devHashName(pTab);
  const i16 *aiKey;
  int i, nKey = devKeyOf(pTab, &aiKey);
  for(i=0; i<nKey; i++) hash = devMixColumn(hash, db, xRead, aiKey[i]);
  return hash;
}

/* Like devHashKey(), for the row that a foreign key refers to. 0 unless it refers to the primary key of a table. */
static u64 devHashParent(sqlite3 *db, const FKey *pFKey, DevRead xRead){
  Table *pTo = sqlite3FindTable(db, pFKey->zTo, 0);
  const i16 *aiKey;
  u64 hash;
  int i, j;
  if( pTo==0 || !IsOrdinaryTable(pTo) || devKeyOf(pTo, &aiKey)!=pFKey->nCol ) return 0;
  hash = devHashName(pTo);
  for(i=0; i<pFKey->nCol; i++){
    for(j=0; j<pFKey->nCol; j++){
      const char *zCol = pFKey->aCol[j].zCol;
      if( zCol ? sqlite3StrICmp(zCol, pTo->aCol[aiKey[i]].zCnName)==0 : j==i ) break;
    }
    if( j==pFKey->nCol || (pFKey->pFrom->aCol[pFKey->aCol[j].iFrom].colFlags & COLFLAG_GENERATED) ) return 0;
    hash = devMixColumn(hash, db, xRead, pFKey->aCol[j].iFrom);
  }
  return hash;
}

static void devTellParents(sqlite3 *db, int op, Table *pTab){
  const FKey *p;
  for(p=pTab->u.tab.pFKey; p; p=p->pNextFrom){
    u64 parent = devHashParent(db, p, sqlite3_preupdate_new);
    if( parent==0 || (op==SQLITE_UPDATE && parent==devHashParent(db, p, sqlite3_preupdate_old)) ) continue;
    dev.xTell(ROW_PARENT, devFold(parent), 0, 0, 0);
  }
}

#ifdef DEBROS_DETERMINISM
/*
** quote() ends a text at its first NUL, and JavaScript would replace invalid UTF-8. So an exact text is written as a blob,
** which the WHERE clause converts: SQLite takes quadratic time to compile a conversion in each row of VALUES.
*/
static void devQuote(sqlite3 *db, StrAccum *pOut, sqlite3_value *pValue, int isExact, int *pIsHex){
  *pIsHex = isExact && ENC(db)==SQLITE_UTF8 && sqlite3_value_type(pValue)==SQLITE_TEXT;
  if( *pIsHex ){
    const u8 *bytes = sqlite3_value_text(pValue);
    sqlite3_str_appendall(pOut, "x'");
    for(int i=0; bytes && i<pValue->n; i++) sqlite3_str_appendf(pOut, "%02x", bytes[i]);
    sqlite3_str_appendall(pOut, "'");
  }else{
    sqlite3QuoteValue(pOut, pValue, 0);
  }
}
#else
#define devQuote(db, pOut, pValue, isExact, pIsHex) sqlite3QuoteValue(pOut, pValue, 0)
#endif

/*
** Reports a row by two hashes: of its key, and of what identifies it. The texts are its key as a row of VALUES, and the
** FROM and WHERE clauses that find it if that row is named debros_key. ROW_REMOVED_KEY leaves its first column for the hash.
*/
static void devTell(sqlite3 *db, int event, Table *pTab, u64 key, u64 row){
  Index *pPk = pTab->iPKey<0 ? sqlite3PrimaryKeyIndex(pTab) : 0;
  DevRead xRead = event==ROW_KEYED ? sqlite3_preupdate_new : sqlite3_preupdate_old;
  char *zKey = 0, *zFrom = 0;
  const i16 *aiKey;
  int i, nKey = dev.wantsTexts ? devKeyOf(pTab, &aiKey) : 0;
  if( nKey>0 ) zFrom = sqlite3_mprintf("\"%w\" WHERE", pTab->zName);
  for(i=0; i<nKey; i++){
    sqlite3_value *pValue;
    StrAccum literal;
    SINCE_7( int isHex = 0; )
    sqlite3StrAccumInit(&literal, 0, 0, 0, SQLITE_MAX_LENGTH);
    if( xRead(db, aiKey[i], &pValue)==SQLITE_OK ) devQuote(db, &literal, pValue, event==ROW_REMOVED_KEY, &isHex);
    zKey = sqlite3_mprintf("%z%s%z", zKey, i ? "," : "", sqlite3StrAccumFinish(&literal));
    zFrom = sqlite3_mprintf("%z%s \"%w\" IS debros_key.column%d COLLATE \"%w\"", zFrom, i ? " AND" : "",
                            pTab->aCol[aiKey[i]].zCnName, i+1 SINCE_7( +(event==ROW_REMOVED_KEY) ),
                            pPk ? pPk->azColl[i] : "BINARY");
    SINCE_7( if( isHex ) zFrom = sqlite3_mprintf("%z||''", zFrom); )
  }
  dev.wantsTexts &= dev.xTell(event, devFold(key), devFold(row), zFrom ? zKey : 0, zFrom);
  sqlite3_free(zKey);
  sqlite3_free(zFrom);
}

#ifdef DEBROS_DETERMINISM
/*
** The program of a trigger begins with its name, and that of a foreign key action has none. Devices emulate those actions
** with triggers, see actionsOf() in local-schema.ts. A frame holds the program of its caller.
*/
static int devIsInTrigger(const Vdbe *v){
  const Op *aOp = v->aOp;
  for(const VdbeFrame *p=v->pFrame; p; aOp=p->aOp, p=p->pParent){
    assert( aOp[0].opcode==OP_Init );
    if( aOp[0].p4.z && sqlite3_strglob("-- TRIGGER debros *", aOp[0].p4.z)!=0 ) return 1;
  }
  return 0;
}

/*
** Reports a row that is deleted, overwritten by REPLACE or an upsert, or detached from a deleted parent, and whether the
** statement itself does that. Devices run no triggers, so those only count where they act like a cascade. The row may be
** hidden from the caller: see removed-rows.ts, which then asks for its key.
*/
static void devTellRemoved(Vdbe *v, int op, Table *pTab){
  int isRemoved;
  u64 key;
  if( v->ownOp==0 || dev.mode<DEV_WRITE || op==SQLITE_INSERT || !(pTab->tabFlags & TF_HasPrimaryKey) ) return;
  if( devIsInTrigger(v) ) isRemoved = op==SQLITE_DELETE && v->ownOp==TK_DELETE;
  else isRemoved = op==SQLITE_DELETE || v->ownOp!=TK_UPDATE;
  if( !isRemoved ) return;
  key = devHashKey(v->db, pTab, sqlite3_preupdate_old);
  if( dev.xTell(ROW_REMOVED, devFold(key), v->nFrame==0, 0, pTab->zName) ){
    assert( dev.mode==DEV_WRITE );
    dev.wantsTexts = 1;
    devTell(v->db, ROW_REMOVED_KEY, pTab, key, 0);
    dev.wantsTexts = 0;
  }
}

/* A row with NULL in its primary key cannot be synced. */
static void devTellNullKey(sqlite3 *db, Table *pTab){
  const i16 *aiKey;
  sqlite3_value *pValue;
  for(int i=devKeyOf(pTab, &aiKey)-1; i>=0; i--){
    if( sqlite3_preupdate_new(db, aiKey[i], &pValue)==SQLITE_OK && sqlite3_value_type(pValue)==SQLITE_NULL ){
      dev.xTell(ROW_NULL_KEY, 0, 0, 0, pTab->zName);
    }
  }
}
#endif

/* Called after the preupdate hook. */
static void devChanged(Vdbe *v, int op, Table *pTab){
  sqlite3 *db = v->db;
  u64 old, key, row;
  int i;
  SINCE_7( devTellRemoved(v, op, pTab); )
  if( v->ownOp==0 || v->nFrame>0 || dev.mode<DEV_WRITE ) return;
  assert( dev.xTell!=0 && db->pPreUpdate!=0 );
  assert( v->ownOp==TK_INSERT || op!=SQLITE_INSERT );
  if( op==SQLITE_INSERT && HasRowid(pTab) ) dev.isLastRowidLocal = devHasLocalRowids(pTab);
  if( !(pTab->tabFlags & TF_HasPrimaryKey) ) return;
  if( op==SQLITE_DELETE && v->ownOp!=TK_DELETE ){
    DevPart *pPart = devPartOf(pTab);
    if( pPart && pPart->omitted.count>0 && !v->setsOmitted ) dev.xTell(ROW_RESET, 0, 0, 0, pTab->zName);
    return;
  }
  old = v->ownOp==TK_INSERT ? 0 : devHashKey(db, pTab, sqlite3_preupdate_old);
  if( v->ownOp!=TK_INSERT ){
    int wantsTexts = dev.wantsTexts;
    if( op==SQLITE_UPDATE ) dev.wantsTexts = 0;
    devTell(db, ROW_FOUND, pTab, old, old);
    if( op==SQLITE_UPDATE ) dev.wantsTexts = wantsTexts;
  }
  if( op==SQLITE_DELETE ) return;
  SINCE_7( if( dev.mode==DEV_FIRST_WRITE ) devTellNullKey(db, pTab); )
  if( dev.mode==DEV_FIRST_WRITE ) devTellParents(db, op, pTab);
  row = key = devHashKey(db, pTab, sqlite3_preupdate_new);
  if( key==old ) return;
  for(i=0; v->identifying && i<pTab->nCol; i++){
    if( (v->identifying & MASKBIT(MIN(i, BMS-1))) && !(pTab->aCol[i].colFlags & COLFLAG_GENERATED) ){
      row = devMixColumn(row, db, sqlite3_preupdate_new, i);
    }
  }
  /* The row that DO UPDATE changes is not new, so later writes do not depend on this one. */
  if( op==SQLITE_UPDATE && v->ownOp==TK_INSERT && key==devHashKey(db, pTab, sqlite3_preupdate_old) ) key = 0;
  devTell(db, ROW_KEYED, pTab, key, row);
}

/*** The interface ***/

/* SQLite only prepares for the preupdate hook if there is one. */
static void devIgnore(void *p, sqlite3 *db, int op, const char *zDb, const char *zName, i64 iOld, i64 iNew){
  (void)p; (void)db; (void)op; (void)zDb; (void)zName; (void)iOld; (void)iNew;
}

/*
** Call this before a statement is compiled or run, and with DEV_OFF after it. A compiled statement may only run with the
** mode and the parts that it was compiled with. DEV_FIRST_WRITE is the run on the device, which reports more.
*/
void debros_device_mode(sqlite3 *db, int mode, void *xTell){
  assert( mode>=DEV_OFF && mode<=DEV_FIRST_WRITE );
  dev.mode = mode;
  dev.xTell = (int(*)(int, u32, u32, const char*, const char*))xTell;
  dev.wantsTexts = mode==DEV_FIRST_WRITE;
  if( db->lastRowid==0 ) dev.isLastRowidLocal = 0;      /* as it is when a write begins */
  if( mode>=DEV_WRITE && db->xPreUpdateCallback==0 ) db->xPreUpdateCallback = devIgnore;
  if( mode==DEV_OFF && db->xPreUpdateCallback==devIgnore ) db->xPreUpdateCallback = 0;
}

void debros_device_clear(void){
  HashElem *p, *q;
  for(p=sqliteHashFirst(&dev.parts); p; p=sqliteHashNext(p)){
    DevPart *pPart = sqliteHashData(p);
    for(q=sqliteHashFirst(&pPart->omitted); q; q=sqliteHashNext(q)) sqlite3_free(sqliteHashData(q));
    sqlite3HashClear(&pPart->omitted);
    sqlite3_free(pPart->zWhere);
    sqlite3_free(pPart);
  }
  sqlite3HashClear(&dev.parts);
}

/* Sets the filter of a table, or omits one of its columns. Returns SQLITE_OK or SQLITE_NOMEM. */
int debros_device_add(const char *zTable, const char *zText, int isColumn){
  DevPart *pPart = sqlite3HashFind(&dev.parts, zTable);
  char *zCopy;
  if( pPart==0 ){
    pPart = sqlite3MallocZero(sizeof(*pPart) + strlen(zTable) + 1);
    if( pPart==0 ) return SQLITE_NOMEM;
    strcpy(pPart->zName, zTable);
    if( sqlite3HashInsert(&dev.parts, pPart->zName, pPart) ) return SQLITE_NOMEM;
  }
  if( isColumn ? sqlite3HashFind(&pPart->omitted, zText)!=0 : pPart->zWhere!=0 ) return SQLITE_OK;
  if( (zCopy = sqlite3_mprintf("%s", zText))==0 ) return SQLITE_NOMEM;
  if( isColumn ) return sqlite3HashInsert(&pPart->omitted, zCopy, zCopy) ? SQLITE_NOMEM : SQLITE_OK;
  pPart->zWhere = zCopy;
  return SQLITE_OK;
}
