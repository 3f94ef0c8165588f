/*
** Derives a hint from a rule: a condition that the rule implies, in a form for which the planner can use indexes. A hint is
** added to the guard and never replaces it, so a mistake here can hide a row, but cannot show one.
**
**   EXISTS (SELECT … WHERE c = row.x AND w)    becomes    row.x IN (SELECT c … WHERE w)
**   admin OR row.x = caller()                  becomes    rowid >= CASE WHEN admin THEN -Inf END OR row.x = caller()
**
** The first operand of that OR is a gate. The planner takes it for a short range of keys, and so uses an index for each
** operand. The compiled statement serves all callers: it tests the gate when it runs.
*/

/* In Expr.op2 of a gate. GATE_WHOLE admits all rows; GATE_PART is an operand of AND. */
enum { GATE_NONE, GATE_PART, GATE_WHOLE };

static struct {
  Parse *pParse;                      /* Of the query that hintSelect() is compiling */
  Expr *pOpen;                        /* True if one of its whole gates is open */
  int omitsGates;
} hints;

static Expr *hintOf(Parse*, Expr*, const SrcItem*, int gate);

static Expr *hintGate(Parse *pParse, const Expr *pCondition, const SrcItem *pItem, int gate){
  sqlite3 *db = pParse->db;
  Table *pTab = pItem->pSTab;
  int iKey = HasRowid(pTab) ? XN_ROWID : sqlite3PrimaryKeyIndex(pTab)->aiColumn[0];
  int isText = sqlite3TableColumnAffinity(pTab, iKey)==SQLITE_AFF_TEXT;
  Expr *pLeast = isText ? sqlite3Expr(db, TK_STRING, "") : sqlite3Expr(db, TK_FLOAT, "-9e999");
  ExprList *pBranch = sqlite3ExprListAppend(pParse, sqlite3ExprListAppend(pParse, 0, sqlite3ExprDup(db, pCondition, 0)), pLeast);
  Expr *pKey = sqlite3PExpr(pParse, TK_COLUMN, 0, 0);
  Expr *pCase = sqlite3PExpr(pParse, TK_CASE, 0, 0);
  Expr *pRare = sqlite3Expr(db, TK_FUNCTION, "unlikely");
  Expr *pRange;
  if( db->mallocFailed ){
    sqlite3ExprListDelete(db, pBranch);
    sqlite3ExprDelete(db, pKey);
    sqlite3ExprDelete(db, pCase);
    return pRare;
  }
  pKey->iTable = pItem->iCursor;
  pKey->iColumn = iKey;
  pKey->y.pTab = pTab;
  pCase->x.pList = pBranch;
  pCase->flags |= pCondition->flags & EP_Subquery;
  pRange = sqlite3PExpr(pParse, TK_GE, pKey, pCase);
  if( pRange ) pRange->op2 = gate;
  pRare->x.pList = sqlite3ExprListAppend(pParse, 0, pRange);
  pRare->flags |= EP_Unlikely | EP_ConstFunc | (pCondition->flags & EP_Subquery);
  pRare->iTable = 1;                  /* the lowest probability */
  return pRare;
}

/* Also derives the WHERE of a subquery that does not depend on the row. */
static Expr *hintWithin(Parse *pParse, Expr *pIn){
  Select *p;
  if( pParse->db->mallocFailed ) return pIn;
  for(p=pIn->x.pSelect; p; p=p->pPrior){
    if( p->pLimit || p->op==TK_EXCEPT || p->op==TK_UNION || (p->selFlags & SF_Distinct) ) break;
    if( p->pWhere && ruleIsPlain(p) && p->pSrc->nSrc==1 && !p->pSrc->a[0].fg.isSubquery ){
      Expr *pWhere = p->pWhere;
      p->pWhere = hintOf(pParse, pWhere, p->pSrc->a, GATE_NONE);
      sqlite3ExprDeferredDelete(pParse, pWhere);
    }
  }
  return pIn;
}

/* Returns a copy of the operands of AND that do not read the row, or 0. */
static Expr *hintWithout(Parse *pParse, Expr *p, int iRow){
  if( p->op!=TK_AND ) return ruleReads(p, iRow) ? 0 : sqlite3ExprDup(pParse->db, p, 0);
  return sqlite3ExprAnd(pParse, hintWithout(pParse, p->pLeft, iRow), hintWithout(pParse, p->pRight, iRow));
}

/* Returns an IN for each term of pWhere that joins the subquery to the row, or 0. */
static Expr *hintSets(Parse *pParse, const Select *pSelect, Expr *pWhere, int iRow){
  sqlite3 *db = pParse->db;
  Expr *pOuter, *pInner, *pIn;
  Select *p;
  if( pWhere->op==TK_AND ){
    Expr *pLeft = hintSets(pParse, pSelect, pWhere->pLeft, iRow);
    return sqlite3ExprAnd(pParse, pLeft, hintSets(pParse, pSelect, pWhere->pRight, iRow));
  }
  if( pWhere->op!=TK_EQ || pWhere->pLeft->op!=TK_COLUMN || pWhere->pRight->op!=TK_COLUMN ) return 0;
  pOuter = pWhere->pLeft->iTable==iRow ? pWhere->pLeft : pWhere->pRight;
  pInner = pWhere->pLeft->iTable==iRow ? pWhere->pRight : pWhere->pLeft;
  if( pOuter->iTable!=iRow || pInner->iTable==iRow || !ruleComparesAlike(pOuter, pInner) ) return 0;
  if( sqlite3ExprCompareCollSeq(pParse, pWhere)!=sqlite3BinaryCompareCollSeq(pParse, pOuter, pInner) ) return 0;
  if( (p = ruleCopyArm(pParse, pSelect))==0 ) return 0;
  sqlite3ExprDelete(db, p->pWhere);
  sqlite3ExprListDelete(db, p->pEList);
  p->pWhere = hintWithout(pParse, pSelect->pWhere, iRow);
  p->pEList = sqlite3ExprListAppend(pParse, 0, sqlite3ExprDup(db, pInner, 0));
  pIn = sqlite3PExpr(pParse, TK_IN, 0, 0);
  sqlite3PExprAddSelect(pParse, pIn, p);
  /* Without a condition, the set has everybody's rows. The FROM clause can read the row, too. */
  if( db->mallocFailed || (p->pWhere==0 && !p->pSrc->a[0].fg.isSubquery && !p->pSrc->a[0].fg.isTabFunc)
   || ruleReads(pIn, iRow) ){
    sqlite3ExprDelete(db, pIn);
    return 0;
  }
  pIn->pLeft = sqlite3ExprDup(db, pOuter, 0);
  return hintWithin(pParse, pIn);
}

/* Returns a new expression. p reads no outer table but that of pItem. gate: what p becomes if it ignores the row. */
static Expr *hintOf(Parse *pParse, Expr *p, const SrcItem *pItem, int gate){
  sqlite3 *db = pParse->db;
  Expr *pHint = 0;
  if( db->mallocFailed ) return 0;
  if( !ruleReads(p, pItem->iCursor) ){
    if( gate && !hints.omitsGates && IsOrdinaryTable(pItem->pSTab) ) pHint = hintGate(pParse, p, pItem, gate);
  }else if( p->op==TK_AND || p->op==TK_OR ){
    int inner = p->op==TK_OR && gate!=GATE_PART ? GATE_WHOLE : gate ? GATE_PART : GATE_NONE;
    Expr *pLeft = hintOf(pParse, p->pLeft, pItem, inner);
    pHint = sqlite3PExpr(pParse, p->op, pLeft, hintOf(pParse, p->pRight, pItem, inner));
  }else if( p->op==TK_EXISTS ){
    const Select *pSelect = p->x.pSelect;
    if( pSelect->pWhere && !pSelect->pPrior && ruleIsPlain(pSelect) ){
      pHint = hintSets(pParse, pSelect, pSelect->pWhere, pItem->iCursor);
    }
  }else if( p->op==TK_IN && ExprUseXSelect(p) ){
    if( !ExprHasProperty(p, EP_VarSelect) ){
      pHint = hintWithin(pParse, sqlite3ExprDup(db, p, 0));
      if( !db->mallocFailed ) pHint->x.pSelect->selId = ++pParse->nSelect;
    }else if( !p->x.pSelect->pPrior && probeIsEquivalent(pParse, p) ){
      Expr *pExists = probeOfArm(pParse, p, p->x.pSelect);
      pHint = hintOf(pParse, pExists, pItem, gate);
      sqlite3ExprDelete(db, pExists);
    }
  }
  return pHint ? pHint : sqlite3ExprDup(db, p, 0);
}

/* Gives the planner the hint for one term of a guard. */
static void hintInsert(WhereInfo *pWInfo, SrcItem *pItem, Expr *pTerm){
  Parse *pParse = pWInfo->pParse;
  WhereClause *pWC = &pWInfo->sWC;
  int i = pWC->nTerm, nBase = pWC->nBase;
  if( pParse->db==rls.db && !ruleIsVolatile(pTerm) ){
    pTerm = hintOf(pParse, pTerm, pItem, GATE_NONE);
    if( sqlite3ExprDeferredDelete(pParse, pTerm) || pParse->db->mallocFailed ) return;
  }
  if( pItem->fg.jointype & JT_LEFT ) sqlite3SetJoinExpr(pTerm, pItem->iCursor, EP_OuterON);
  sqlite3WhereSplit(pWC, pTerm, TK_AND);
  for(; i<pWC->nTerm; i++) pWC->a[i].wtFlags |= TERM_VIRTUAL;
  pWC->nBase = nBase;
}

/*
** Called before a loop is planned. In the loop for an operand of OR, a gate becomes a jump around it. Behind the gate, the
** planner chooses among the terms around the OR. SQLite itself passes on only some of them.
*/
static void hintCodeGates(WhereInfo *pWInfo){
  Parse *pParse = pWInfo->pParse;
  const WhereClause *pAround = pAroundOr;
  int i;
  pWInfo->gate = 0;
  for(i=0; (pWInfo->wctrlFlags & WHERE_OR_SUBCLAUSE) && i<pWInfo->sWC.nTerm && !pParse->db->mallocFailed; i++){
    WhereTerm *pTerm = &pWInfo->sWC.a[i];
    Expr *pCondition, *pTrue;
    if( pTerm->pExpr->op!=TK_GE || pTerm->pExpr->op2==GATE_NONE ) continue;
    pCondition = pTerm->pExpr->pRight->x.pList->a[0].pExpr;
    if( pTerm->pExpr->op2==GATE_WHOLE && hints.pParse==pParse ){
      Expr *pCopy = sqlite3ExprDup(pParse->db, pCondition, 0);
      hints.pOpen = hints.pOpen ? sqlite3PExpr(pParse, TK_OR, hints.pOpen, pCopy) : pCopy;
    }
    sqlite3ExprIfFalseDup(pParse, pCondition, pWInfo->iBreak, SQLITE_JUMPIFNULL);
    pWInfo->gate = MAX(pWInfo->gate, pTerm->pExpr->op2);
    if( (pTrue = sqlite3ExprInt32(pParse->db, 1))==0 ) return;
    pTerm->pExpr = pTrue;
    pTerm->wtFlags |= TERM_DYNAMIC|TERM_VIRTUAL;
  }
  for(i=0; pWInfo->gate && i<pAround->nTerm; i++){
    const WhereTerm *pTerm = &pAround->a[i];
    Expr *p = pTerm->pExpr;
    if( pTerm->iParent>=0 || (pTerm->wtFlags & (TERM_CODED|TERM_VARSELECT|TERM_LIKEOPT|TERM_SLICE)) ) continue;
    if( p->op==TK_OR || (p->pLeft && sqlite3ExprIsVector(p->pLeft)) || ruleIsVolatile(p) ) continue;
    p = sqlite3ExprDup(pParse->db, p, 0);
    if( sqlite3ExprDeferredDelete(pParse, p) || pParse->db->mallocFailed ) return;
    whereClauseInsert(&pWInfo->sWC, p, TERM_VIRTUAL);
  }
}

/*
** Compiles a query. If its plan has gates, it gets a second plan without them, for callers who pass one. Otherwise an
** administrator's `ORDER BY id LIMIT 20` would sort the whole table.
*/
static void hintSelect(Parse *pParse, Select *p, SelectDest *pDest){
  sqlite3 *db = pParse->db;
  SelectDest dest = *pDest;
  Vdbe *v = rlsRestricts(pParse) && pParse!=rls.pRuleParse && pParse->nErr==0 ? sqlite3GetVdbe(pParse) : 0;
  Select *pCopy;
  int addrChoice;
  if( v==0 ){
    sqlite3Select(pParse, p, pDest);
    return;
  }
  pCopy = sqlite3SelectDup(db, p, 0);
  addrChoice = sqlite3VdbeAddOp0(v, OP_Goto);
  hints.pParse = pParse;
  sqlite3Select(pParse, p, pDest);
  hints.pParse = 0;
  if( hints.pOpen && pParse->nErr==0 ){
    int addrDone = sqlite3VdbeAddOp0(v, OP_Goto);
    sqlite3VdbeJumpHere(v, addrChoice);
    sqlite3ExprIfFalse(pParse, hints.pOpen, addrChoice+1, SQLITE_JUMPIFNULL);
    hints.omitsGates++;
    sqlite3Select(pParse, pCopy, &dest);
    hints.omitsGates--;
    sqlite3VdbeJumpHere(v, addrDone);
  }else{
    sqlite3VdbeChangeToNoop(v, addrChoice);
  }
  sqlite3ExprDelete(db, hints.pOpen);
  hints.pOpen = 0;
  sqlite3SelectDelete(db, pCopy);
}
