/*
** Lets a query's loop skip hidden rows. No planner knows whether `status = ?` finds one row or half of every tenant's, so
** the loop finds out. While it meets hidden rows, a coroutine lists the keys of the visible ones, by the rule's indexes. If
** that list is complete before the loop is, the loop seeks from a hidden row to the next key in the list.
**
** The loop yields the same rows in the same order either way, and each still passes the guard. So results reveal nothing
** about hidden rows, and a mistake here can hide a row, but cannot show one.
**
** Writes do not skip: a list that is never completed is wasted work, which could take them over their budget.
*/

#define SKIP_PATIENCE 32              /* So many hidden rows pass before the list is begun */
#define SKIP_PAUSE 3                  /* And so many between two steps or seeks, which bounds the share of wasted work */
#define SKIP_STEPS_MAX 20000          /* Bounds the list's memory. A step is one row in any of the coroutine's loops */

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

/* The list tests rows that the loop never reaches. That must neither fail nor draw random numbers. */
static int skipIsSilent(const ExprList *pGuard){
  int i;
  for(i=0; pGuard && i<pGuard->nExpr; i++){
    if( ruleIsVolatile(pGuard->a[i].pExpr) || ruleFind(pGuard->a[i].pExpr, hintFindFallible, 0) ) return 0;
  }
  return pGuard!=0;
}

/* Compiles the coroutine's body, which opens iList, and fills it with the keys of all visible rows. */
static void skipCodeList(Parse *pParse, Table *pTab, Index *pIdx, int iList, int regYield){
  Vdbe *v = pParse->pVdbe;
  SrcList *pSrc = sqlite3SrcListAppend(pParse, 0, 0, 0);
  LogEst nQueryLoop = pParse->nQueryLoop;
  int iRow = pParse->nTab++, regRowid = ++pParse->nMem, regKey = ++pParse->nMem;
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
  sqlite3VdbeAddOp4(v, OP_OpenEphemeral, iList, pIdx ? pIdx->nColumn : 1, 0, (char*)pKeyInfo, P4_KEYINFO);

  /* It runs once, shares no registers with the query, and gets neither skips nor a second plan. */
  pParse->nQueryLoop = 0;
  sqlite3ClearTempRegCache(pParse);
  hints.pParse = 0;
  skips.pParse = pParse;
  skips.regYield = regYield;
  pWInfo = pParse->nErr ? 0 : sqlite3WhereBegin(pParse, pSrc, 0, 0, 0, 0, 0, 0);
  if( pWInfo ){
    if( pIdx ){
      sqlite3GenerateIndexKey(pParse, pIdx, iRow, regKey, 0, 0, 0, 0);
    }else{
      sqlite3VdbeAddOp2(v, OP_Rowid, iRow, regRowid);
      sqlite3VdbeAddOp3(v, OP_MakeRecord, regRowid, 1, regKey);
    }
    sqlite3VdbeAddOp2(v, OP_IdxInsert, iList, regKey);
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

/* Compiles what happens at a hidden row: nothing, one step of the list, or a seek. */
static void skipCodeHidden(Parse *pParse, const WhereLevel *pLevel, Table *pTab, int addrNext){
  Vdbe *v = pParse->pVdbe;
  int iList = pParse->nTab++;
  int regYield = ++pParse->nMem, regPause = ++pParse->nMem, regSteps = ++pParse->nMem, regIsListed = ++pParse->nMem;
  int addrBegun = sqlite3VdbeMakeLabel(pParse), addrSeek = sqlite3VdbeMakeLabel(pParse);

  sqlite3VdbeAddOp2(v, OP_Once, 0, addrBegun);
  sqlite3VdbeAddOp2(v, OP_Integer, SKIP_PATIENCE, regPause);
  sqlite3VdbeAddOp2(v, OP_Integer, SKIP_STEPS_MAX, regSteps);
  sqlite3VdbeAddOp2(v, OP_Integer, 0, regIsListed);
  sqlite3VdbeAddOp3(v, OP_InitCoroutine, regYield, addrBegun, sqlite3VdbeCurrentAddr(v)+1);
  skipCodeList(pParse, pTab, skipIndexOf(pLevel), iList, regYield);
  sqlite3VdbeAddOp2(v, OP_Integer, 1, regIsListed);
  sqlite3VdbeEndCoroutine(v, regYield);

  sqlite3VdbeResolveLabel(v, addrBegun);
  sqlite3VdbeAddOp3(v, OP_IfPos, regPause, addrNext, 1);
  sqlite3VdbeAddOp2(v, OP_Integer, SKIP_PAUSE, regPause);
  sqlite3VdbeAddOp2(v, OP_If, regIsListed, addrSeek);
  sqlite3VdbeAddOp2(v, OP_IfNot, regSteps, addrNext);
  sqlite3VdbeAddOp2(v, OP_AddImm, regSteps, -1);
  sqlite3VdbeAddOp2(v, OP_Yield, regYield, addrSeek);
  sqlite3VdbeGoto(v, addrNext);

  sqlite3VdbeResolveLabel(v, addrSeek);
  skipCodeSeek(pParse, pLevel, iList);
}

/* Takes the place of ruleCodeGuard(), in every loop. */
static void skipCodeGuard(WhereInfo *pWInfo, WhereLevel *pLevel, SrcItem *pItem, int addrNext){
  Parse *pParse = pWInfo->pParse;
  Vdbe *v = pParse->pVdbe;
  int addrHidden, addrVisible;

  /* The loops that build the rule's sets yield, too, because a set may be far larger than the query's range. */
  if( skips.pParse==pParse ) sqlite3VdbeAddOp1(v, OP_Yield, skips.regYield);
  if( hints.pParse!=pParse
   || !pItem->fg.isRuled
   || pParse->nErr
   || !skipIsPossible(pWInfo, pLevel, pItem)
   || !skipIsUseful(pWInfo, pLevel->pWLoop, pItem)
   || !skipIsSilent(rlsGuardOf(pParse, pItem))
  ){
    ruleCodeGuard(pParse, pItem, pLevel->pWLoop, addrNext);
    return;
  }
  addrHidden = sqlite3VdbeMakeLabel(pParse);
  ruleCodeGuard(pParse, pItem, pLevel->pWLoop, addrHidden);
  addrVisible = sqlite3VdbeAddOp0(v, OP_Goto);
  sqlite3VdbeResolveLabel(v, addrHidden);
  skipCodeHidden(pParse, pLevel, pItem->pSTab, addrNext);
  sqlite3VdbeJumpHere(v, addrVisible);
}
