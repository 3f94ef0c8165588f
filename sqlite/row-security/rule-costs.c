/*
** Corrects the planner's estimates for a rule's own terms. SQLite takes the caller for a member of 25 teams, and with
** statistics, `public = 1` for as common as `public = 0`, so it would rather scan.
**
** Only the statement, the schema and the statistics count. A look at the rows would tell more, but then the order of
** results would depend on hidden rows, and a write's work on when each replica compiled it. All numbers are LogEst.
*/

/* WhereTerm.kind */
enum {
  KIND_OTHER,                         /* SQLite's estimate stands */
  KIND_CALLER,                        /* team IN (SELECT … caller()) */
  KIND_PUBLIC                         /* public = 1, as an alternative in a rule */
};

#define COST_RULE_SHARE (-60)         /* With statistics, a rule is taken to admit about 1/64 of the rows at most, */
#define COST_RULE_ROWS 33             /* or 10 rows if that is more */
#define COST_SET 46                   /* SQLite takes each set for 25 values */
#define WO_EQUALITY (WO_EQ|WO_IN|WO_IS|WO_ISNULL)

/* About the table whose loops are being estimated. */
static struct {
  const SrcItem *pItem;               /* 0 if its estimates stand */
  int hasShortcut;                    /* The statement may need far fewer rows than the rule admits */
} costs;

/* The coroutine that rule-skips.c is compiling, which lists all visible rows. */
static struct {
  Parse *pParse;
  int regYield;
  int iRow;                           /* The cursor of the rows that it lists */
} skips;

static WhereClause *costOperands(const WhereTerm *pTerm){
  if( pTerm->wtFlags & TERM_ORINFO ) return &pTerm->u.pOrInfo->wc;
  return pTerm->wtFlags & TERM_ANDINFO ? &pTerm->u.pAndInfo->wc : 0;
}

static int costCompares(const WhereTerm *pTerm, int operators){
  return pTerm->leftCursor==costs.pItem->iCursor && (pTerm->eOperator & operators);
}

static int costHasIndex(const Table *pTab, int iCol){
  const Index *pIdx = pTab->pIndex;
  while( pIdx && pIdx->aiColumn[0]!=iCol ) pIdx = pIdx->pNext;
  return pIdx || iCol==XN_ROWID;
}

/* Whether the statement has a condition of its own with an index. Hints are virtual, and so is what derives from them. */
static int costHasLookup(const WhereClause *pWC){
  const WhereTerm *pTerm;
  for(pTerm=pWC->a; pTerm<pWC->a+pWC->nTerm; pTerm++){
    const WhereTerm *pOrigin = pTerm;
    while( pOrigin->iParent>=0 ) pOrigin = &pWC->a[pOrigin->iParent];
    if( (pOrigin->wtFlags & TERM_VIRTUAL) || pTerm->kind!=KIND_OTHER ) continue;
    if( costOperands(pTerm) ){
      if( costHasLookup(costOperands(pTerm)) ) return 1;
    }else if( costCompares(pTerm, WO_SINGLE) && !pTerm->prereqRight && !(pTerm->wtFlags & TERM_VNULL) ){
      if( costHasIndex(costs.pItem->pSTab, pTerm->u.x.leftColumn) ) return 1;
    }
  }
  return 0;
}

/* The length of the statement's list in `column IN (…)`, or 0. */
static LogEst costListed(const WhereClause *pWC, int iCol){
  const WhereTerm *pTerm;
  for(pTerm=pWC->a; pTerm<pWC->a+pWC->nTerm; pTerm++){
    if( costCompares(pTerm, WO_IN) && pTerm->u.x.leftColumn==iCol && ExprUseXList(pTerm->pExpr) ){
      return sqlite3LogEst(pTerm->pExpr->x.pList->nExpr);
    }
  }
  return 0;
}

/* Sets the kinds. isBesideCaller: AND connects the clause to a KIND_CALLER term. */
static void costMark(WhereClause *pWC, int isBesideCaller){
  WhereTerm *pTerm, *pEnd = pWC->a+pWC->nTerm;
  for(pTerm=pWC->a; pTerm<pEnd; pTerm++){
    if( !costCompares(pTerm, WO_EQUALITY) || !ruleFind(pTerm->pExpr, ruleFindCaller, 0) ) continue;
    pTerm->kind = KIND_CALLER;
    isBesideCaller |= pWC->op==TK_AND;
  }
  for(pTerm=pWC->a; pTerm<pEnd; pTerm++){
    if( costOperands(pTerm) ) costMark(costOperands(pTerm), isBesideCaller);
    if( isBesideCaller || !costCompares(pTerm, WO_EQUALITY) || pTerm->kind==KIND_CALLER ) continue;
    if( pTerm->pExpr->op2==HINT_ALTERNATIVE ) pTerm->kind = KIND_PUBLIC;
  }
}

/* Called before the loops of a table are estimated. */
static void costBegin(WhereInfo *pWInfo, SrcItem *pItem){
  sqlite3 *db = pWInfo->pParse->db;
  /* The loop for an operand of OR does not see the operand that names the caller. */
  int isOperand = pWInfo->wctrlFlags & WHERE_OR_SUBCLAUSE;
  memset(&costs, 0, sizeof(costs));
  if( (db!=rls.db && pScans==0) || db->mallocFailed || pItem->fg.isSubquery || !IsOrdinaryTable(pItem->pSTab) ) return;
  if( !isOperand && !hintSelectsCaller(&pWInfo->sWC, pItem->iCursor) ) return;
  costs.pItem = pItem;
  costMark(&pWInfo->sWC, 0);
  costs.hasShortcut = (pWInfo->wctrlFlags & (WHERE_ORDERBY_MIN|WHERE_ORDERBY_MAX))
                   || (pWInfo->pOrderBy && pWInfo->pSelect && pWInfo->pSelect->pLimit)
                   || (pScans==0 && costHasLookup(isOperand ? pWInfo->pAround : &pWInfo->sWC));
}

/* Called with each estimate for a search in an index. */
static void costAdjust(WhereInfo *pWInfo, WhereLoop *pLoop){
  const Index *pIdx = pLoop->u.btree.pIndex;
  const WhereTerm *pRule = 0;
  int i, change = 0;
  if( costs.pItem==0 || pLoop->nSkip ) return;
  for(i=0; i<pLoop->u.btree.nEq && pRule==0; i++){
    if( costCompares(pLoop->aLTerm[i], WO_EQUALITY) && pLoop->aLTerm[i]->kind!=KIND_OTHER ) pRule = pLoop->aLTerm[i];
  }

  if( pRule==0 ){
    /* The list is of no use if it leads through everybody's rows, as by `deleted = 0`. */
    if( skips.pParse==pWInfo->pParse && costs.pItem->fg.isRuled && pLoop->u.btree.nEq>0 && !pIdx->hasStat1 ){
      change = MAX(0, pIdx->pTable->nRowLogEst + HINT_UNSELECTIVE - pLoop->nOut);
    }
  }else if( pIdx->hasStat1 && !costs.hasShortcut ){
    int excess = pLoop->nOut - MAX(pIdx->pTable->nRowLogEst + COST_RULE_SHARE, COST_RULE_ROWS);
    /* Some of the excess remains, so that the better of two such indexes still wins. */
    if( excess>0 ) change = excess/8 - excess;
  }else if( ExprUseXSelect(pRule->pExpr) ){
    /* The statement bounds its list for the same column, but nothing bounds a set. Take that for twice as long. */
    change = MAX(0, costListed(&pWInfo->sWC, pRule->u.x.leftColumn) + 10 - COST_SET);
  }
  pLoop->rRun += change;
  pLoop->nOut += change;
}
