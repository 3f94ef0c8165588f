/*
** Turns `x IN (SELECT c FROM t WHERE w)` in a rule into the probe `EXISTS (SELECT c FROM t WHERE w AND x = c)`, so that
** testing one row does not build the whole set. This changes the guard, so both must be true for exactly the same rows.
** They only differ in NULL and false, which does not matter beneath AND and OR. All expressions here are resolved.
*/

static int ruleFind(Expr *p, int (*xFind)(Walker*, Expr*), int iCursor){
  Walker w;
  memset(&w, 0, sizeof(w));
  w.xExprCallback = xFind;
  w.xSelectCallback = sqlite3SelectWalkNoop;
  w.u.iCur = iCursor;
  sqlite3WalkExpr(&w, p);
  return w.eCode;
}

static int ruleReads(Expr *p, int iCursor){
  return ruleFind(p, rlsFindCursor, iCursor);
}

static int ruleIsCall(const Expr *p, const char *zName){
  return p->op==TK_FUNCTION && sqlite3_stricmp(p->u.zToken, zName)==0;
}

static int ruleFindCaller(Walker *pWalker, Expr *p){
  if( ruleIsCall(p, "caller") || ruleIsCall(p, "claim") ) pWalker->eCode = 1;
  return WRC_Continue;
}

/* caller() and claim() are only declared constant on the restricted connection. */
static int ruleFindVolatile(Walker *pWalker, Expr *p){
  if( p->op==TK_FUNCTION && !ExprHasProperty(p, EP_ConstFunc) && !rlsIsMatch(p)
   && !ruleIsCall(p, "caller") && !ruleIsCall(p, "claim") ){
    pWalker->eCode = 1;
  }
  return WRC_Continue;
}

static int ruleIsVolatile(Expr *p){
  return ruleFind(p, ruleFindVolatile, 0);
}

static int ruleFindColumn(Walker *pWalker, Expr *p){
  if( p->op==TK_COLUMN ) pWalker->eCode = 1;
  return WRC_Continue;
}

/* Whether one more term of WHERE only removes the rows that fail it. The caller checks LIMIT, DISTINCT and compounds. */
static int ruleIsPlain(const Select *p){
  int i;
  if( p->pWin || p->pOrderBy || (p->selFlags & (SF_Aggregate|SF_Values)) ) return 0;
  for(i=0; i<p->pSrc->nSrc; i++){
    const SrcItem *pItem = &p->pSrc->a[i];
    const Select *pView = pItem->fg.isSubquery ? pItem->u4.pSubq->pSelect : 0;
    if( pItem->fg.jointype & JT_OUTER ) return 0;
    if( pView && (pView->pPrior || pView->pLimit || (pView->selFlags & SF_Distinct) || !ruleIsPlain(pView)) ) return 0;
  }
  return 1;
}

/* With REAL affinity, IN rounds large integers, and = does not. */
static int ruleComparesAlike(Expr *pLeft, Expr *pRight){
  return sqlite3CompareAffinity(pRight, sqlite3ExprAffinity(pLeft))!=SQLITE_AFF_REAL;
}

/* Whether pWhere requires a column to equal a value that an index with this collation can seek. zColl is 0 for a rowid. */
static int probeFixes(Parse *pParse, Expr *pWhere, const SrcItem *pItem, int iCol, const char *zColl){
  CollSeq *pColl;
  int side;
  if( pWhere && pWhere->op==TK_AND ){
    return probeFixes(pParse, pWhere->pLeft, pItem, iCol, zColl) || probeFixes(pParse, pWhere->pRight, pItem, iCol, zColl);
  }
  for(side=0; pWhere && pWhere->op==TK_EQ && side<2; side++){
    const Expr *pColumn = side ? pWhere->pRight : pWhere->pLeft;
    if( pColumn->op!=TK_COLUMN || pColumn->iTable!=pItem->iCursor || pColumn->iColumn!=iCol ) continue;
    if( ruleReads(side ? pWhere->pLeft : pWhere->pRight, pItem->iCursor) ) continue;
    if( zColl==0 ) return 1;
    pColl = sqlite3ExprCompareCollSeq(pParse, pWhere);
    return sqlite3IndexAffinityOk(pWhere, sqlite3ExprAffinity(pColumn))
        && sqlite3_stricmp(pColl ? pColl->zName : "BINARY", zColl)==0;
  }
  return 0;
}

static int probeCountTerms(const Expr *p){
  return p && p->op==TK_AND ? probeCountTerms(p->pLeft) + probeCountTerms(p->pRight) : 1;
}

/* ACCESS_KEY: the first row that the index finds decides. */
enum { ACCESS_SCAN, ACCESS_INDEX, ACCESS_KEY };

static int probeAccessTo(Parse *pParse, Expr *pWhere, const SrcItem *pItem){
  int access = ACCESS_SCAN;
  const Index *pIdx;
  if( probeFixes(pParse, pWhere, pItem, XN_ROWID, 0) ) return ACCESS_KEY;
  for(pIdx=pItem->pSTab->pIndex; pIdx; pIdx=pIdx->pNext){
    int n = 0;
    if( pIdx->pPartIdxWhere ) continue;
    while( n<pIdx->nKeyCol && probeFixes(pParse, pWhere, pItem, pIdx->aiColumn[n], pIdx->azColl[n]) ) n++;
    if( (n==pIdx->nKeyCol && IsUniqueIndex(pIdx)) || n==probeCountTerms(pWhere) ) return ACCESS_KEY;
    if( n>0 ) access = ACCESS_INDEX;
  }
  return access;
}

/* Whether the query takes a few index lookups: by key in the table of iCursor, and by some index in the others. */
static int probeIsCheap(Parse *pParse, const Select *p, int iCursor){
  int i;
  for(i=0; i<p->pSrc->nSrc; i++){
    const SrcItem *pItem = &p->pSrc->a[i];
    if( probeAccessTo(pParse, p->pWhere, pItem)<(pItem->iCursor==iCursor ? ACCESS_KEY : ACCESS_INDEX) ) return 0;
  }
  return 1;
}

static int probeIsEquivalent(Parse *pParse, Expr *pIn){
  const Select *pLast = pIn->x.pSelect, *p;
  int i;
  assert( pIn->op==TK_IN && ExprUseXSelect(pIn) );
  if( sqlite3ExprIsVector(pIn->pLeft) || ExprHasProperty(pIn->pLeft, EP_Subquery) || ruleIsVolatile(pIn) ) return 0;
  for(p=pLast; p; p=p->pPrior){
    Expr *pColumn = p->pEList->a[0].pExpr;
    char affinity = sqlite3ExprAffinity(pColumn);
    if( !ruleIsPlain(p) || p->pLimit || p->op==TK_EXCEPT || p->op==TK_INTERSECT ) return 0;
    if( p->pEList->nExpr!=1 || pColumn->op!=TK_COLUMN || affinity<=SQLITE_AFF_NONE ) return 0;
    if( !ruleComparesAlike(pIn->pLeft, pColumn) || affinity!=sqlite3ExprAffinity(pLast->pEList->a[0].pExpr) ) return 0;
    /* Removing duplicates by another collation would remove values that x can equal. */
    if( (pLast->pPrior || (p->selFlags & SF_Distinct)) && !sqlite3IsBinary(sqlite3ExprCollSeq(pParse, pColumn)) ) return 0;
    for(i=0; i<p->pSrc->nSrc; i++){
      if( IsVirtual(p->pSrc->a[i].pSTab) ) return 0;    /* it may give = a meaning of its own */
    }
  }
  return 1;
}

/* Copies one arm of a compound. The copy gets a new number, because subqueries with the same number share their code. */
static Select *ruleCopyArm(Parse *pParse, const Select *p){
  Select arm = *p;
  arm.op = TK_SELECT;
  arm.pPrior = 0;
  arm.pLimit = 0;
  arm.selFlags &= ~(SF_Compound|SF_Distinct|SF_Correlated);
  arm.selId = ++pParse->nSelect;
  return sqlite3SelectDup(pParse->db, &arm, 0);
}

/* Returns the probe of one arm, whose comparison is the right operand of its WHERE. 0 if there is no memory. */
static Expr *probeOfArm(Parse *pParse, Expr *pIn, const Select *pArm){
  sqlite3 *db = pParse->db;
  Select *p = ruleCopyArm(pParse, pArm);
  Expr *pExists = sqlite3PExpr(pParse, TK_EXISTS, 0, 0);
  assert( pArm->pEList->nExpr==1 && pArm->pLimit==0 );
  if( p ){
    Expr *pEq = sqlite3PExpr(pParse, TK_EQ, sqlite3ExprDup(db, pIn->pLeft, 0), sqlite3ExprDup(db, p->pEList->a[0].pExpr, 0));
    p->pWhere = p->pWhere ? sqlite3PExpr(pParse, TK_AND, p->pWhere, pEq) : pEq;
  }
  sqlite3PExprAddSelect(pParse, pExists, p);
  if( db->mallocFailed ){
    sqlite3ExprDelete(db, pExists);
    return 0;
  }
  if( ExprHasProperty(pIn, EP_VarSelect) || ruleFind(pIn->pLeft, ruleFindColumn, 0) ){
    ExprSetProperty(pExists, EP_VarSelect);
    p->selFlags |= SF_Correlated;
  }
  return pExists;
}

/* Returns 0 if the set is the better choice. */
static Expr *probeOf(Parse *pParse, Expr *pIn, int isOneRow){
  Expr *pAny = 0;
  const Select *pArm;
  int isCheap = 1;
  for(pArm=pIn->x.pSelect; pArm; pArm=pArm->pPrior){
    Expr *pExists = probeOfArm(pParse, pIn, pArm);
    Select *p;
    if( pExists==0 ) break;
    p = pExists->x.pSelect;
    if( probeIsCheap(pParse, p, p->pEList->a[0].pExpr->iTable) ){
      ruleProbe(pParse, &p->pWhere, isOneRow);
    }else{
      isCheap = 0;
      /* Keep the set's index. An index on c alone may find far more rows, such as all members of a large team. */
      if( pArm->pWhere && probeIsCheap(pParse, pArm, -1) ){
        assert( p->pWhere->op==TK_AND && p->pWhere->pRight->op==TK_EQ );
        p->pWhere->pRight = sqlite3PExpr(pParse, TK_UPLUS, p->pWhere->pRight, 0);
      }
    }
    pAny = pAny ? sqlite3PExpr(pParse, TK_OR, pExists, pAny) : pExists;
  }
  if( !pParse->db->mallocFailed && (isCheap || isOneRow || ExprHasProperty(pIn, EP_VarSelect)) ) return pAny;
  sqlite3ExprDelete(pParse->db, pAny);
  return 0;
}

/* Rewrites a condition in place. isOneRow: a set would serve a single row, so even a costly probe is no worse. */
static void ruleProbe(Parse *pParse, Expr **pp, int isOneRow){
  Expr *p = *pp, *pProbe;
  if( p==0 || pParse->nErr || pParse->db->mallocFailed ) return;
  if( p->op==TK_AND || p->op==TK_OR ){
    ruleProbe(pParse, &p->pLeft, isOneRow);
    ruleProbe(pParse, &p->pRight, isOneRow);
  }else if( p->op==TK_EXISTS ){
    Select *pSelect = p->x.pSelect;
    if( ruleIsPlain(pSelect) && pSelect->pSrc->nSrc==1 && probeIsCheap(pParse, pSelect, pSelect->pSrc->a[0].iCursor) ){
      ruleProbe(pParse, &pSelect->pWhere, isOneRow);
    }
  }else if( p->op==TK_IN && ExprUseXSelect(p) && probeIsEquivalent(pParse, p) && (pProbe = probeOf(pParse, p, isOneRow)) ){
    sqlite3ExprDeferredDelete(pParse, p);
    *pp = pProbe;
  }
}

/* Returns a copy with probes, for the test of a changed row. It lives as long as pParse. */
static Expr *ruleForOneRow(Parse *pParse, const Expr *pRule){
  Expr *p = sqlite3ExprDup(pParse->db, pRule, 0);
  ruleProbe(pParse, &p, 1);
  return p && sqlite3ExprDeferredDelete(pParse, p) ? 0 : p;
}

/* The logarithm of 1,000. The planner readily scans so small a table, whose set may be far larger. */
#define PROBE_FEW_ROWS 99

/* Takes the place of rlsCodeGuard(). A set is faster for a loop over all rows, or over the rows of that set. */
static void ruleCodeGuard(Parse *pParse, SrcItem *pItem, WhereLoop *pLoop, int addrSkip){
  ExprList *pTerms = rlsGuardOf(pParse, pItem);
  int i, isOverSet = 0;
  for(i=0; i<pLoop->nLTerm; i++){
    const WhereTerm *pTerm = pLoop->aLTerm[i];
    isOverSet |= pTerm && (pTerm->wtFlags & TERM_VIRTUAL) && ExprUseXSelect(pTerm->pExpr);
  }
  for(i=0; pTerms && i<pTerms->nExpr && !pParse->db->mallocFailed; i++){
    const Expr *p = pTerms->a[i].pExpr;
    if( p->op==TK_IN && ExprUseXSelect(p) && !ExprHasProperty(p, EP_VarSelect) ){
      const Expr *pWhere = p->x.pSelect->pWhere;
      /* Any other set may be quick to build only in the form of its hint. */
      if( (pLoop->nLTerm==0 SINCE_7( && pItem->pSTab->nRowLogEst>PROBE_FEW_ROWS ))
       || (isOverSet && pWhere && pWhere->op==TK_EQ) ) continue;
    }
    ruleProbe(pParse, &pTerms->a[i].pExpr, 0);
  }
  rlsCodeTerms(pParse, pTerms, addrSkip);
}
