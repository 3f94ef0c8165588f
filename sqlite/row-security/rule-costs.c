/*
** Corrects the planner's estimates for a table whose rows are selected by caller. It aims at this order: an index on a key,
** the rule's index, an index on a column with few values, a scan.
**
** Without statistics, SQLite takes `status = 'open'` for 10 rows, and the caller's teams for 250. With statistics, it
** takes the caller for a member of 25 teams, and `public = 1` for as common as `public = 0`.
**
** Only the statement, the schema and the statistics count. A look at the rows would tell more, but then the order of
** results would depend on hidden rows, and a write's work on when each replica compiled it. All numbers are LogEst.
*/

/* WhereTerm.kind, from the most selective to the least. */
enum {
  KIND_OTHER,                         /* Keys, joins, ranges, and `email = ?`: SQLite's estimate stands */
  KIND_CALLER,                        /* team IN (SELECT … caller()) */
  KIND_PUBLIC,                        /* public = 1, as an alternative in a rule */
  KIND_CATEGORY,                      /* status = 'open' */
  KIND_FLAG                           /* deleted = 0 */
};

/* By kind, what is added without statistics. It turns 10 rows of a million into 14,000 or 130,000. */
static const LogEst costExtra[] = {[KIND_CATEGORY] = 105, [KIND_FLAG] = 137};

#define COST_RULE_SHARE (-60)         /* With statistics, a rule is taken to admit about 1/64 of the rows at most, */
#define COST_RULE_ROWS 33             /* or 10 rows if that is more */
#define COST_SET 46                   /* SQLite takes each set for 25 values */
#define WO_EQUALITY (WO_EQ|WO_IN|WO_IS|WO_ISNULL)

/* About the table whose loops are being estimated. */
static struct {
  const SrcItem *pItem;               /* 0 if its estimates stand */
  Bitmask callerColumns;              /* Those of KIND_CALLER terms */
  int hasLookup;                      /* The statement has a key or range of its own, with an index */
  LogEst nListed;                     /* Its longest list of values for an index */
} costs;

static WhereClause *costOperands(const WhereTerm *pTerm){
  if( pTerm->wtFlags & TERM_ORINFO ) return &pTerm->u.pOrInfo->wc;
  return pTerm->wtFlags & TERM_ANDINFO ? &pTerm->u.pAndInfo->wc : 0;
}

static int costCompares(const WhereTerm *pTerm, int operators){
  return pTerm->leftCursor==costs.pItem->iCursor && (pTerm->eOperator & operators);
}

/* Whether a column identifies something. Many schemas declare no foreign keys, so `task_id` and `taskId` count, too. */
static int costIsKey(const Table *pTab, int iCol){
  const Column *pCol = &pTab->aCol[iCol];
  const FKey *pKey;
  int i;
  if( (pCol->colFlags & (COLFLAG_UNIQUE|COLFLAG_PRIMKEY)) || (iCol<BMS && (costs.callerColumns & MASKBIT(iCol))) ) return 1;
  for(pKey=pTab->u.tab.pFKey; pKey; pKey=pKey->pNextFrom){
    for(i=0; i<pKey->nCol; i++) if( pKey->aCol[i].iFrom==iCol ) return 1;
  }
  return sqlite3_strlike("%\\_id", pCol->zCnName, '\\')==0 || sqlite3_strglob("*[a-z]I[dD]", pCol->zCnName)==0;
}

static int costHasIndex(const Table *pTab, int iCol){
  const Index *pIdx = pTab->pIndex;
  while( pIdx && pIdx->aiColumn[0]!=iCol ) pIdx = pIdx->pNext;
  return pIdx || iCol==XN_ROWID;
}

static int costIsFlag(const Expr *p){
  return p->op==TK_TRUEFALSE || (ExprHasProperty(p, EP_IntValue) && p->u.iValue<=1);
}

/* Programs spell out states, such as 'in_progress', and bind the values that they look up. */
static int costIsWord(const Expr *p){
  return p->op==TK_STRING && p->u.zToken[0] && sqlite3_strglob("*[^a-zA-Z_ -]*", p->u.zToken)!=0;
}

/* Whether a column's declaration suggests few values. In doubt it does not, or a lookup would read all visible rows. */
static int costIsCategory(Table *pTab, int iCol){
  static const char *const azName[] = {"%status", "%state", "%kind", "%type"};
  Column *pCol = &pTab->aCol[iCol];
  const Expr *pDefault = sqlite3ColumnExpr(pTab, pCol);
  int i;
  if( pDefault && pDefault->op==TK_SPAN && (costIsFlag(pDefault->pLeft) || costIsWord(pDefault->pLeft)) ) return 1;
  for(i=0; pTab->pCheck && i<pTab->pCheck->nExpr; i++){
    const Expr *p = pTab->pCheck->a[i].pExpr;
    if( p->op==TK_IN && p->pLeft->op==TK_COLUMN && p->pLeft->iColumn==iCol ) return 1;
  }
  for(i=0; i<ArraySize(azName); i++) if( sqlite3_strlike(azName[i], pCol->zCnName, 0)==0 ) return 1;
  return sqlite3_strnicmp(sqlite3ColumnType(pCol, ""), "bool", 4)==0;
}

/* The kind of an equality that ignores the caller. A list is judged by its first value. */
static int costKindOf(const WhereTerm *pTerm, int isBesideCaller){
  Table *pTab = costs.pItem->pSTab;
  const Expr *p = pTerm->pExpr;
  Expr *pValue;                       /* 0 for IS NULL */
  int iCol = pTerm->u.x.leftColumn;
  int isHint = (pTerm->wtFlags & TERM_VIRTUAL) && pTerm->iParent<0 && !pTerm->pWC->pWInfo->gate;
  if( iCol<0 || pTerm->truthProb<=0 || ExprUseXSelect(p) ) return KIND_OTHER;
  pValue = p->op==TK_IN ? p->x.pList->a[0].pExpr : p->pRight;
  if( pValue && (ruleFind(pValue, ruleFindColumn, 0) || costIsKey(pTab, iCol)) ) return KIND_OTHER;
  if( p->op2==HINT_ALTERNATIVE && !isBesideCaller ) return KIND_PUBLIC;
  if( pValue==0 || (p->op!=TK_IN && costIsFlag(pValue)) ) return KIND_FLAG;
  /* A rule looks up nothing but the caller. */
  if( (isHint || pScans || p->op2==HINT_ALTERNATIVE) && rlsIsLiteral(pValue) && pValue->op!=TK_VARIABLE ) return KIND_CATEGORY;
  return costIsWord(pValue) || costIsCategory(pTab, iCol) ? KIND_CATEGORY : KIND_OTHER;
}

/* Notes a term of the statement with which an index may find far fewer rows than with the rule. */
static void costNoteLookup(const WhereTerm *pTerm){
  const Table *pTab = costs.pItem->pSTab;
  const Expr *p = pTerm->pExpr;
  int iCol = pTerm->u.x.leftColumn;
  /* op2 marks a rule's gates and alternatives. */
  if( pTerm->prereqRight || p->op2 || (pTerm->wtFlags & TERM_VNULL) || !costHasIndex(pTab, iCol) ) return;
  costs.hasLookup = 1;
  if( p->op==TK_IN && ExprUseXList(p) ) costs.nListed = MAX(costs.nListed, sqlite3LogEst(p->x.pList->nExpr));
}

static void costMarkCaller(WhereClause *pWC){
  WhereTerm *pTerm;
  for(pTerm=pWC->a; pTerm<pWC->a+pWC->nTerm; pTerm++){
    if( costOperands(pTerm) ){
      costMarkCaller(costOperands(pTerm));
    }else if( costCompares(pTerm, WO_EQUALITY) && ruleFind(pTerm->pExpr, ruleFindCaller, 0) ){
      int iCol = pTerm->u.x.leftColumn;
      pTerm->kind = KIND_CALLER;
      if( iCol>=0 && iCol<BMS ) costs.callerColumns |= MASKBIT(iCol);
    }
  }
}

/* isBesideCaller: AND connects the clause to a KIND_CALLER term. */
static void costMarkOthers(WhereClause *pWC, int isBesideCaller){
  WhereTerm *pTerm, *pEnd = pWC->a+pWC->nTerm;
  for(pTerm=pWC->a; pTerm<pEnd && pWC->op==TK_AND; pTerm++){
    isBesideCaller |= costCompares(pTerm, WO_EQUALITY) && pTerm->kind==KIND_CALLER;
  }
  for(pTerm=pWC->a; pTerm<pEnd; pTerm++){
    if( costOperands(pTerm) ) costMarkOthers(costOperands(pTerm), isBesideCaller);
    if( !costCompares(pTerm, WO_SINGLE) || pTerm->kind==KIND_CALLER ) continue;
    if( pTerm->eOperator & WO_EQUALITY ) pTerm->kind = costKindOf(pTerm, isBesideCaller);
    if( pTerm->kind==KIND_OTHER ) costNoteLookup(pTerm);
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
  costMarkCaller(&pWInfo->sWC);
  costMarkOthers(&pWInfo->sWC, 0);
}

/* Called with each estimate for a search in an index. Its most selective equality decides. */
static void costAdjust(WhereInfo *pWInfo, WhereLoop *pLoop){
  const Index *pIdx = pLoop->u.btree.pIndex;
  LogEst nRow = pIdx->pTable->nRowLogEst;
  int i, kind = KIND_FLAG, change = 0;
  if( costs.pItem==0 || pLoop->u.btree.nEq==0 || pLoop->nSkip ) return;
  for(i=0; i<pLoop->u.btree.nEq; i++){
    kind = MIN(kind, costCompares(pLoop->aLTerm[i], WO_EQUALITY) ? pLoop->aLTerm[i]->kind : KIND_OTHER);
  }

  if( kind==KIND_CALLER && (pLoop->wsFlags & WHERE_COLUMN_IN) && costs.nListed+10>COST_SET ){
    /* The statement bounds a list of keys, but nothing bounds a set. Take that for twice as long. */
    change = costs.nListed + 10 - COST_SET;
  }else if( !pIdx->hasStat1 ){
    int isNarrow = IsUniqueIndex(pIdx) || (pLoop->wsFlags & WHERE_BOTH_LIMIT)==WHERE_BOTH_LIMIT;
    if( !isNarrow || (kind==KIND_FLAG && pLoop->u.btree.nEq<pIdx->nKeyCol) ){
      change = MAX(0, MIN(costExtra[kind], nRow + HINT_UNSELECTIVE - pLoop->nOut));
    }
  }else if( (kind==KIND_CALLER || kind==KIND_PUBLIC) && !costs.hasLookup ){
    /* If many rows are visible, a scan soon fills a page. Statistics that saw a single value are no sign of that. */
    int isBlind = kind==KIND_PUBLIC && pIdx->aiRowLogEst[1]==pIdx->aiRowLogEst[0];
    int endsEarly = (pWInfo->wctrlFlags & (WHERE_ORDERBY_MIN|WHERE_ORDERBY_MAX))
                 || (pWInfo->pOrderBy && pWInfo->pSelect && pWInfo->pSelect->pLimit);
    int excess = pLoop->nOut - MAX(nRow + COST_RULE_SHARE, COST_RULE_ROWS);
    /* Some of the excess remains, so that the better of two such indexes still wins. */
    if( excess>0 && (isBlind || !endsEarly) ) change = excess/8 - excess;
  }
  pLoop->rRun += change;
  pLoop->nOut += change;
}
