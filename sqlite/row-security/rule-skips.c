/*
** Lets a query's loop skip hidden rows. No planner knows whether `status = ?` finds one row or half of every tenant's, so
** the loop finds out. While it meets hidden rows, a coroutine lists the keys of the visible ones, by the rule's indexes. If
** that list is complete before the loop is, the loop seeks from a hidden row to the next key in the list.
**
** The loop yields the same rows in the same order either way, and each still passes the guard. So results reveal nothing
** about hidden rows, and a mistake here can hide a row, but cannot show one.
**
** A list that is never completed is wasted work, which could take a request over its budget of steps. So writes do not skip,
** nor do queries that share such a budget. Those still pay for compiling their lists.
*/

#define SKIP_PATIENCE 32              /* So many hidden rows pass before the list is begun */
#define SKIP_PAUSE 3                  /* And so many between two steps or seeks, which bounds the share of wasted work */
#define SKIP_STEPS_MAX 20000          /* Of a list. A step is one row in any of the coroutine's loops */
#define SKIP_LISTS_MAX 8              /* Of a statement. Each takes memory, and time to compile */
#define SKIP_BYTES_MAX (1024*1024)    /* Of all keys in a list */
#define SKIP_KEY_MAX (METER_LENGTH_MIN/2)   /* A key of so many bytes fits under any limit for values */

/* The cursor and registers of one loop's list. */
typedef struct SkipList {
  int iCursor;
  int regYield;
  int regRoom;                        /* Bytes left for keys */
  int addrGiveUp;                     /* Lets the loop go on, and never resumes the coroutine */
} SkipList;

static int skipIsListing(const Parse *pParse){
  return skips.pParse==pParse;
}

/*
** Whether this loop finds a list's rows for one operand of the rule's OR. It gets no guard, because compiling the whole rule
** for each operand is quadratic, and a hidden row's key in the list costs only a seek.
*/
static int skipIsOperand(const WhereInfo *pWInfo){
  return skipIsListing(pWInfo->pParse) && (pWInfo->wctrlFlags & WHERE_OR_SUBCLAUSE) && pWInfo->pTabList->a[0].iCursor==skips.iRow;
}

/* 0 for a loop in the order of rowids. */
static Index *skipIndexOf(const WhereLevel *pLevel){
  return pLevel->pWLoop->wsFlags & WHERE_INDEXED ? pLevel->pWLoop->u.btree.pIndex : 0;
}

/* Whether the loop walks one b-tree that has a stored key for every row, and keeps no state about its position. */
static int skipIsPossible(const WhereInfo *pWInfo, const WhereLevel *pLevel, const SrcItem *pItem){
  const u32 special = WHERE_AUTO_INDEX|WHERE_SKIPSCAN|WHERE_IN_SEEKSCAN|WHERE_BIGNULL_SORT;
  const Index *pIdx;
  if( !IsOrdinaryTable(pItem->pSTab) || pItem->fg.isSubquery || (pItem->fg.jointype & (JT_RIGHT|JT_LTORJ)) ) return 0;
  if( (pLevel->op!=OP_Next && pLevel->op!=OP_Prev) || (pLevel->pWLoop->wsFlags & special) ) return 0;
  if( pWInfo->wctrlFlags & WHERE_OR_SUBCLAUSE ) return 0;
  pIdx = skipIndexOf(pLevel);
  if( pIdx==0 ) return HasRowid(pItem->pSTab);
  if( pIdx->pPartIdxWhere || pIdx->aColExpr || pIdx->bHasVCol ) return 0;
  return HasRowid(pItem->pSTab) || !IsPrimaryKeyIndex(pIdx);
}

/* Whether the rule selects by caller, and the loop was preferred to that, for a condition or an order of the query. */
static int skipIsUseful(const WhereInfo *pWInfo, const WhereLoop *pLoop, const SrcItem *pItem){
  int i;
  if( pLoop->prereq || (pLoop->nLTerm==0 && !pWInfo->pOrderBy && !(pItem->pSTab->tabFlags & TF_HasStat1)) ) return 0;
  for(i=0; i<pLoop->nLTerm; i++){
    if( ruleFind(pLoop->aLTerm[i]->pExpr, ruleFindCaller, 0) ) return 0;
  }
  return hintSelectsCaller(&pWInfo->sWC, pItem->iCursor);
}

/* Whether this node, apart from its operands, has a result for all values. */
static int skipIsSilentNode(const Expr *p){
  static const char *const azSilent[] = {"caller", "claim", "lower", "count", "min", "max"};
  int i;
  switch( p->op ){
    case TK_FUNCTION: case TK_AGG_FUNCTION:
      for(i=0; i<ArraySize(azSilent); i++){
        if( sqlite3_stricmp(p->u.zToken, azSilent[i])==0 ) return !ExprHasProperty(p, EP_WinFunc);
      }
      return 0;
    case TK_COLUMN:
      return p->iColumn<0 || !(p->y.pTab->aCol[p->iColumn].colFlags & COLFLAG_VIRTUAL);
    case TK_LIMIT:
      return ExprHasProperty(p->pLeft, EP_IntValue) && (p->pRight==0 || ExprHasProperty(p->pRight, EP_IntValue));
    case TK_AND: case TK_OR: case TK_NOT: case TK_TRUTH: case TK_TRUEFALSE: case TK_CASE:
    case TK_EQ: case TK_NE: case TK_LT: case TK_LE: case TK_GT: case TK_GE: case TK_BETWEEN:
    case TK_IS: case TK_ISNOT: case TK_ISNULL: case TK_NOTNULL:
    case TK_IN: case TK_EXISTS: case TK_SELECT: case TK_VECTOR: case TK_COLLATE: case TK_CAST:
    case TK_PLUS: case TK_MINUS: case TK_STAR: case TK_SLASH: case TK_REM: case TK_UPLUS: case TK_UMINUS:
    case TK_BITAND: case TK_BITOR: case TK_BITNOT: case TK_LSHIFT: case TK_RSHIFT:
      return 1;
    default:
      return rlsIsLiteral(p);
  }
}

static int skipCheckNode(Walker *pWalker, Expr *p){
  (void)pWalker;
  return skipIsSilentNode(p) ? WRC_Continue : WRC_Abort;
}

/* Table-valued functions are virtual tables, too. Views have become subqueries, which the walker enters. */
static int skipCheckTables(Walker *pWalker, Select *p){
  int i;
  (void)pWalker;
  for(i=0; i<p->pSrc->nSrc; i++){
    const Table *pTab = p->pSrc->a[i].pSTab;
    if( pTab==0 || IsVirtual(pTab) ) return WRC_Abort;
  }
  return WRC_Continue;
}

/* The list tests rows that the loop never reaches. That must neither fail nor draw random numbers. */
static int skipIsSilent(ExprList *pGuard){
  Walker w = {.xExprCallback = skipCheckNode, .xSelectCallback = skipCheckTables};
  return pGuard!=0 && sqlite3WalkExprList(&w, pGuard)==WRC_Continue;
}

/* Whether steps are counted against a budget, rather than time. For a logged request, its entry alone decides that. */
static void skipHasBudgetFunc(sqlite3_context *pCtx, int nArg, sqlite3_value **apArg){
  (void)nArg;
  (void)apArg;
  sqlite3_result_int(pCtx, meter.isOn ? meter.isLate==0 : sqlite3_context_db_handle(pCtx)->xProgress!=0);
}

/* The room that a key with these columns takes. One that is too wide takes all of it. */
static void skipSizeFunc(sqlite3_context *pCtx, int nArg, sqlite3_value **apArg){
  i64 nByte = 0;
  while( nArg-- ) nByte += 9 + meterBytes(apArg[nArg]);     /* a number with its type, or the type of a text */
  sqlite3_result_int64(pCtx, nByte>SKIP_KEY_MAX ? SKIP_BYTES_MAX : nByte);
}

/* Neither is registered, so SQL cannot call them. */
static FuncDef skipHasBudget = SFUNCTION(skip_has_budget, 0, 0, 0, skipHasBudgetFunc);
static FuncDef skipSize = SFUNCTION(skip_size, -1, 0, 0, skipSizeFunc);

/* Adds the key of iRow's row to the list, or gives up if there is no room. */
static void skipCodeAdd(Parse *pParse, Index *pIdx, int iRow, const SkipList *pList){
  Vdbe *v = pParse->pVdbe;
  int regKey, regSize = ++pParse->nMem, regRecord = ++pParse->nMem;

  if( pIdx ){
    regKey = sqlite3GenerateIndexKey(pParse, pIdx, iRow, 0, 0, 0, 0, 0);
    sqlite3VdbeAddFunctionCall(pParse, 0, regKey, regSize, pIdx->nColumn, &skipSize, 0);
    sqlite3VdbeAddOp3(v, OP_Ge, pList->regRoom, pList->addrGiveUp, regSize);
    sqlite3VdbeAddOp3(v, OP_Subtract, regSize, pList->regRoom, pList->regRoom);
  }else{
    regKey = ++pParse->nMem;
    sqlite3VdbeAddOp2(v, OP_Rowid, iRow, regKey);
  }
  sqlite3VdbeAddOp3(v, OP_MakeRecord, regKey, pIdx ? pIdx->nColumn : 1, regRecord);
  sqlite3VdbeAddOp2(v, OP_IdxInsert, pList->iCursor, regRecord);
}

/* Compiles the coroutine's body, which opens the list, and fills it with the keys of all visible rows. */
static void skipCodeList(Parse *pParse, Table *pTab, Index *pIdx, const SkipList *pList){
  Vdbe *v = pParse->pVdbe;
  SrcList *pSrc = sqlite3SrcListAppend(pParse, 0, 0, 0);
  LogEst nQueryLoop = pParse->nQueryLoop;
  int iRow = pParse->nTab++;
  KeyInfo *pKeyInfo;
  WhereInfo *pWInfo;

  if( pSrc==0 ) return;
  pSrc->a[0].zName = sqlite3DbStrDup(pParse->db, pTab->zName);
  pSrc->a[0].pSTab = pTab;
  pTab->nTabRef++;
  pSrc->a[0].iCursor = iRow;
  pSrc->a[0].colUsed = allColumnsOf(pTab);
  pSrc->a[0].fg.isRuled = 1;
  pKeyInfo = pIdx ? sqlite3KeyInfoOfIndex(pParse, pIdx) : sqlite3KeyInfoAlloc(pParse->db, 1, 0);
  sqlite3VdbeAddOp4(v, OP_OpenEphemeral, pList->iCursor, pIdx ? pIdx->nColumn : 1, 0, (char*)pKeyInfo, P4_KEYINFO);

  /* It runs once, shares no registers with the query, and gets neither skips nor a second plan. */
  pParse->nQueryLoop = 0;
  sqlite3ClearTempRegCache(pParse);
  hints.pParse = 0;
  skips.pParse = pParse;
  skips.regYield = pList->regYield;
  skips.iRow = iRow;
  pWInfo = pParse->nErr ? 0 : sqlite3WhereBegin(pParse, pSrc, 0, 0, 0, 0, 0, 0);
  if( pWInfo ){
    skipCodeAdd(pParse, pIdx, iRow, pList);
    sqlite3WhereEnd(pWInfo);
  }
  skips.pParse = 0;
  hints.pParse = pParse;
  sqlite3ClearTempRegCache(pParse);
  pParse->nQueryLoop = nQueryLoop;
  sqlite3SrcListDelete(pParse->db, pSrc);
}

/* Moves the loop's cursor to the next key in iList, and jumps to the top of the loop, which tests the end of its range. */
static void skipCodeSeek(Parse *pParse, const WhereLevel *pLevel, int iList){
  Vdbe *v = pParse->pVdbe;
  const Index *pIdx = skipIndexOf(pLevel);
  int iCursor = pLevel->p1, isForward = pLevel->op==OP_Next;
  int i, nKey = pIdx ? pIdx->nColumn : 1, regKey = pParse->nMem+1;

  pParse->nMem += nKey;
  if( pIdx==0 ) sqlite3VdbeAddOp2(v, OP_Rowid, iCursor, regKey);
  for(i=0; pIdx && i<nKey; i++) sqlite3VdbeAddOp3(v, OP_Column, iCursor, i, regKey+i);
  sqlite3VdbeAddOp4Int(v, isForward ? OP_SeekGT : OP_SeekLT, iList, pLevel->addrNxt, regKey, nKey);
  for(i=0; i<nKey; i++) sqlite3VdbeAddOp3(v, OP_Column, iList, i, regKey+i);
  sqlite3VdbeAddOp4Int(v, isForward ? OP_SeekGE : OP_SeekLE, iCursor, pLevel->addrNxt, regKey, nKey);
  /* A cursor that was opened for equalities requires this after each seek. */
  if( pIdx ) sqlite3VdbeAddOp4Int(v, isForward ? OP_IdxGT : OP_IdxLT, iCursor, pLevel->addrNxt, regKey, nKey);
  sqlite3VdbeGoto(v, pLevel->p2);
}

/* Returns a new register, which is set whenever the statement starts. OP_Once would cost a step for each row. */
static int skipNewCounter(Parse *pParse, int value){
  ExprList *p = sqlite3ExprListAppend(pParse, pParse->pConstExpr, sqlite3ExprInt32(pParse->db, value));
  int reg = ++pParse->nMem;
  if( p ) p->a[p->nExpr-1].u.iConstExprReg = reg;
  pParse->pConstExpr = p;
  return reg;
}

/* Compiles what happens at a hidden row: nothing, one step of the list, or a seek. */
static void skipCodeHidden(Parse *pParse, const WhereLevel *pLevel, Table *pTab, int addrNext){
  Vdbe *v = pParse->pVdbe;
  int regPause = skipNewCounter(pParse, SKIP_PATIENCE);
  int regSteps = ++pParse->nMem, regIsListed = ++pParse->nMem, regHasBudget = ++pParse->nMem;
  int addrBegun = sqlite3VdbeMakeLabel(pParse), addrSeek = sqlite3VdbeMakeLabel(pParse);
  SkipList list;

  list.iCursor = pParse->nTab++;
  list.regYield = ++pParse->nMem;
  list.regRoom = ++pParse->nMem;
  list.addrGiveUp = sqlite3VdbeMakeLabel(pParse);

  sqlite3VdbeAddOp3(v, OP_IfPos, regPause, addrNext, 1);
  sqlite3VdbeAddOp2(v, OP_Once, 0, addrBegun);
  /* A cached statement serves requests with and without a budget. */
  sqlite3VdbeAddFunctionCall(pParse, 0, 0, regHasBudget, 0, &skipHasBudget, 0);
  sqlite3VdbeAddOp2(v, OP_If, regHasBudget, list.addrGiveUp);
  sqlite3VdbeAddOp2(v, OP_Integer, SKIP_STEPS_MAX, regSteps);
  sqlite3VdbeAddOp2(v, OP_Integer, SKIP_BYTES_MAX, list.regRoom);
  sqlite3VdbeAddOp2(v, OP_Integer, 0, regIsListed);
  sqlite3VdbeAddOp3(v, OP_InitCoroutine, list.regYield, addrBegun, sqlite3VdbeCurrentAddr(v)+1);
  skipCodeList(pParse, pTab, skipIndexOf(pLevel), &list);
  sqlite3VdbeAddOp2(v, OP_Integer, 1, regIsListed);
  sqlite3VdbeEndCoroutine(v, list.regYield);

  sqlite3VdbeResolveLabel(v, list.addrGiveUp);
  sqlite3VdbeAddInt64(v, regPause, LARGEST_INT64);
  sqlite3VdbeGoto(v, addrNext);

  sqlite3VdbeResolveLabel(v, addrBegun);
  sqlite3VdbeAddOp2(v, OP_Integer, SKIP_PAUSE, regPause);
  sqlite3VdbeAddOp2(v, OP_If, regIsListed, addrSeek);
  sqlite3VdbeAddOp2(v, OP_DecrJumpZero, regSteps, list.addrGiveUp);
  sqlite3VdbeAddOp2(v, OP_Yield, list.regYield, addrSeek);
  sqlite3VdbeGoto(v, addrNext);

  sqlite3VdbeResolveLabel(v, addrSeek);
  skipCodeSeek(pParse, pLevel, list.iCursor);
}

/* Takes the place of ruleCodeGuard(), in every loop. */
static void skipCodeGuard(WhereInfo *pWInfo, WhereLevel *pLevel, SrcItem *pItem, int addrNext){
  Parse *pParse = pWInfo->pParse;
  Vdbe *v = pParse->pVdbe;
  int addrHidden, addrVisible;

  /* The loops that build the rule's sets yield, too, because a set may be far larger than the query's range. */
  if( skipIsListing(pParse) ) sqlite3VdbeAddOp1(v, OP_Yield, skips.regYield);
  if( skipIsOperand(pWInfo) ) return;
  if( hints.pParse!=pParse
   || hints.nList>=SKIP_LISTS_MAX
   || !pItem->fg.isRuled
   || pParse->nErr
   || !skipIsPossible(pWInfo, pLevel, pItem)
   || !skipIsUseful(pWInfo, pLevel->pWLoop, pItem)
   || !skipIsSilent(rlsGuardOf(pParse, pItem))
  ){
    ruleCodeGuard(pParse, pItem, pLevel->pWLoop, addrNext);
    return;
  }
  hints.nList++;
  addrHidden = sqlite3VdbeMakeLabel(pParse);
  ruleCodeGuard(pParse, pItem, pLevel->pWLoop, addrHidden);
  addrVisible = sqlite3VdbeAddOp0(v, OP_Goto);
  sqlite3VdbeResolveLabel(v, addrHidden);
  skipCodeHidden(pParse, pLevel, pItem->pSTab, addrNext);
  sqlite3VdbeJumpHere(v, addrVisible);
}
