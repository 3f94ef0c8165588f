/*
** Derives a hint from a rule: a condition that the rule implies, in a form for which the planner can use indexes. A hint is
** added to the guard and never replaces it, so a mistake here can hide a row, but cannot show one.
**
**   EXISTS (SELECT … WHERE c = row.x AND w)    becomes    row.x IN (SELECT c … WHERE w)
**   admin OR row.x = caller()                  becomes    rowid >= CASE WHEN admin THEN -Inf END OR row.x = caller()
**
** Terms:
**
**   row     The row that the rule is about. Its cursor is iRow, or pItem->iCursor.
**   set     The subquery of such an IN. It does not read the row, so it is built once, and drives an index.
**   gate    The first operand of that OR. It stands for a condition that does not read the row. The planner takes it for a
**           short range of keys, and so uses an index for each operand. The compiled statement serves all callers: it
**           tests the condition when it runs. The gate is open if the condition is true.
**
** SQLite calls this file in this order, see rule-plans.ts:
**
**   hintSelect()      compiles a query, and if its plan has gates, a second plan without them
**   hintInsert()      adds the hint for a term of a guard to a WHERE clause
**   hintCodeGates()   turns a gate into a jump, in the loop for its operand of OR
**   hintWeigh()       corrects the planner's estimates for terms such as `deleted = 0`
**   hintNoteGate()    collects the conditions under which the second plan is better
**
** All expressions here are resolved. After a failed allocation, a tree may be incomplete, and is only good for deleting.
*/

/* The kind of a gate, in Expr.op2 of its TK_GE. */
enum {
  GATE_NONE,                          /* Not a gate */
  GATE_PART,                          /* An operand of AND: other terms still select among the rows */
  GATE_WHOLE                          /* Admits all rows */
};

/* In Expr.op2 of an equality beneath a rule's OR, such as `public = 1`. */
#define HINT_ALTERNATIVE 3

static struct {
  Parse *pParse;                      /* Of the query whose first plan hintSelect() is compiling */
  Expr *pOpen;                        /* True if a gate is open that admits all rows, or scans */
  int omitsGates;                     /* Above 0 while hintOf() must make no gates */
  unsigned nOmitted;                  /* Counts the gates that it has not made for that reason */
  SINCE_7( int nList; )               /* How many lists rule-skips.c has compiled for this query */
} hints;

/* The logarithm of an eighth of the rows, for which an index is still better than a scan. */
#define HINT_UNSELECTIVE (-30)

/* Set while rule-scans.c compiles a rule. */
static JsonString *pScans;

static Expr *hintOf(Parse*, Expr*, const SrcItem*, int gate);

/*** Deriving hints ***/

/*
** Returns a new gate:
**
**   unlikely(key >= CASE WHEN condition THEN least END)
**
** `key` is the rowid, or the first column of the primary key, and no key is below `least`. So the comparison is true for
** every row if the condition is, and otherwise NULL.
*/
static Expr *hintGate(
  Parse *pParse,
  const Expr *pCondition,             /* Does not read the row. It is copied */
  const SrcItem *pItem,               /* The row's table */
  int gate                            /* GATE_PART or GATE_WHOLE */
){
  sqlite3 *db = pParse->db;
  Table *pTab = pItem->pSTab;
  int iKey = HasRowid(pTab) ? XN_ROWID : sqlite3PrimaryKeyIndex(pTab)->aiColumn[0];
  int isText = sqlite3TableColumnAffinity(pTab, iKey)==SQLITE_AFF_TEXT;
  Expr *pLeast = isText ? sqlite3Expr(db, TK_STRING, "") : sqlite3Expr(db, TK_FLOAT, "-9e999");
  ExprList *pWhen = sqlite3ExprListAppend(pParse, 0, sqlite3ExprDup(db, pCondition, 0));
  ExprList *pBranch = sqlite3ExprListAppend(pParse, pWhen, pLeast);
  Expr *pKey = sqlite3PExpr(pParse, TK_COLUMN, 0, 0);
  Expr *pCase = sqlite3PExpr(pParse, TK_CASE, 0, 0);
  Expr *pRare = sqlite3Expr(db, TK_FUNCTION, "unlikely");
  Expr *pRange;

  assert( gate==GATE_PART || gate==GATE_WHOLE );
  assert( IsOrdinaryTable(pTab) );
  if( db->mallocFailed ){
    sqlite3ExprListDelete(db, pBranch);
    sqlite3ExprDelete(db, pKey);
    sqlite3ExprDelete(db, pCase);
    return pRare;
  }

  /* The resolver never sees these nodes, so fill in what it would. */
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

/*
** Replaces the WHERE of each arm of a set by its hint, so that building the set uses indexes, too. Returns pIn.
**
** The set may only grow by that. So this stops at LIMIT and EXCEPT, and where duplicates are removed, because another of
** several equal values could remain.
*/
static Expr *hintWithin(Parse *pParse, Expr *pIn){
  Select *p;
  if( pParse->db->mallocFailed ) return pIn;
  assert( pIn->op==TK_IN && ExprUseXSelect(pIn) );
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

/* For ruleFind(): a hidden column. It is an argument of a virtual table, so a term about it is more than a filter. */
static int hintFindArgument(Walker *pWalker, Expr *p){
  if( p->op==TK_COLUMN && p->iColumn>=0 && IsHiddenColumn(&p->y.pTab->aCol[p->iColumn]) ){
    pWalker->eCode = 1;
  }
  return WRC_Continue;
}

/*
** For ruleFind(): an expression that can fail on some rows, as JSON can. A set is built from rows that the rule itself may
** never reach, so it must contain none of these:
**
**   (1)  a function of a column, except for lower()
**   (2)  a virtual generated column
**   (3)  a table-valued function of a column
*/
static int hintFindFallible(Walker *pWalker, Expr *p){
  const SrcList *pSrc = ExprUseXSelect(p) ? p->x.pSelect->pSrc : 0;
  int i;
  if( p->op==TK_FUNCTION && !ruleIsCall(p, "lower") ){
    pWalker->eCode |= ruleFind(p, ruleFindColumn, 0);                               /* (1) */
  }
  if( p->op==TK_COLUMN && p->iColumn>=0 && (p->y.pTab->aCol[p->iColumn].colFlags & COLFLAG_VIRTUAL) ){
    pWalker->eCode = 1;                                                             /* (2) */
  }
  for(i=0; pSrc && i<pSrc->nSrc; i++){
    const ExprList *pArgs = pSrc->a[i].fg.isTabFunc ? pSrc->a[i].u1.pFuncArg : 0;
    if( pArgs ) pWalker->eCode |= ruleFind(pArgs->a[0].pExpr, ruleFindColumn, 0);   /* (3) */
  }
  return WRC_Continue;
}

/* Returns a copy of the operands of AND that neither read the row nor can fail, or 0 if there are none. */
static Expr *hintWithout(Parse *pParse, Expr *p, int iRow){
  Expr *pLeft, *pRight;
  if( p->op!=TK_AND ){
    return ruleReads(p, iRow) || ruleFind(p, hintFindFallible, 0) ? 0 : sqlite3ExprDup(pParse->db, p, 0);
  }
  pLeft = hintWithout(pParse, p->pLeft, iRow);
  pRight = hintWithout(pParse, p->pRight, iRow);
  return sqlite3ExprAnd(pParse, pLeft, pRight);
}

/*
** Makes a subquery independent of the row, by leaving out the terms that read it. Returns a new IN, still without its left
** operand, or a new EXISTS. Returns 0 if the result
**
**   (1)  ignores the caller, and so has everybody's rows,
**   (2)  still reads the row, as its FROM clause can, or
**   (3)  can fail.
*/
static Expr *hintDetach(
  Parse *pParse,
  int op,                             /* TK_IN or TK_EXISTS */
  const Select *pSelect,              /* The subquery of the rule's EXISTS */
  const Expr *pResult,                /* For IN, the column of the set */
  const Expr *pMore,                  /* One more term for its WHERE, or 0 */
  int iRow
){
  sqlite3 *db = pParse->db;
  Select *p = ruleCopyArm(pParse, pSelect);
  Expr *pNew;

  assert( op==(pResult ? TK_IN : TK_EXISTS) );
  assert( pSelect->pWhere!=0 && pSelect->pPrior==0 );
  if( p==0 ) return 0;
  sqlite3ExprDelete(db, p->pWhere);
  sqlite3ExprListDelete(db, p->pEList);
  p->pWhere = sqlite3ExprAnd(pParse, hintWithout(pParse, pSelect->pWhere, iRow), sqlite3ExprDup(db, pMore, 0));
  p->pEList = sqlite3ExprListAppend(pParse, 0, pResult ? sqlite3ExprDup(db, pResult, 0) : sqlite3ExprInt32(db, 1));
  pNew = sqlite3PExpr(pParse, op, 0, 0);
  sqlite3PExprAddSelect(pParse, pNew, p);
  if( db->mallocFailed
   || !ruleFind(pNew, ruleFindCaller, 0)      /* (1) */
   || ruleReads(pNew, iRow)                   /* (2) */
   || ruleFind(pNew, hintFindFallible, 0)     /* (3) */
  ){
    sqlite3ExprDelete(db, pNew);
    return 0;
  }
  return pNew;
}

/* Returns `row.x IN (SELECT c …)` if pEq, a term of the subquery pSelect, is `c = row.x`. Otherwise 0. */
static Expr *hintSet(Parse *pParse, const Select *pSelect, Expr *pEq, int iRow){
  unsigned nOmitted = hints.nOmitted;
  Expr *pOuter;                       /* row.x */
  Expr *pInner;                       /* c */
  Expr *pIn;

  if( pEq->op!=TK_EQ || pEq->pLeft->op!=TK_COLUMN || pEq->pRight->op!=TK_COLUMN ) return 0;
  pOuter = pEq->pLeft->iTable==iRow ? pEq->pLeft : pEq->pRight;
  pInner = pEq->pLeft->iTable==iRow ? pEq->pRight : pEq->pLeft;

  /* IN must compare as = does, with the same affinity and collation, although the operands may have changed sides. */
  if( pOuter->iTable!=iRow || pInner->iTable==iRow || !ruleComparesAlike(pOuter, pInner) ) return 0;
  if( sqlite3ExprCompareCollSeq(pParse, pEq)!=sqlite3BinaryCompareCollSeq(pParse, pOuter, pInner) ) return 0;

  pIn = hintDetach(pParse, TK_IN, pSelect, pInner, 0, iRow);
  if( pIn==0 ) return 0;
  pIn->pLeft = sqlite3ExprDup(pParse->db, pOuter, 0);
  hintWithin(pParse, pIn);
  if( hints.nOmitted==nOmitted ) return pIn;

  /* The set needed a gate. In the plan for callers who pass that, it would have everybody's rows. */
  sqlite3ExprDelete(pParse->db, pIn);
  return 0;
}

/* Returns what a part of the WHERE of an EXISTS implies for the row, as sets and gates, or 0 if it implies nothing. */
static Expr *hintSets(
  Parse *pParse,
  const Select *pSelect,              /* The subquery of the EXISTS */
  Expr *p,                            /* Its WHERE, or an operand of AND or OR in that */
  const SrcItem *pItem,               /* The row's table */
  int gate                            /* GATE_WHOLE if p is an operand of OR */
){
  Expr *pLeft, *pRight;

  assert( gate==GATE_NONE || gate==GATE_WHOLE );
  if( !ruleReads(p, pItem->iCursor) ){
    /* An operand of OR admits any row, provided that the subquery has a result for it. */
    Expr *pExists = gate ? hintDetach(pParse, TK_EXISTS, pSelect, 0, p, pItem->iCursor) : 0;
    Expr *pGate = pExists ? hintOf(pParse, pExists, pItem, gate) : 0;
    sqlite3ExprDelete(pParse->db, pExists);
    return pGate;
  }
  if( p->op!=TK_AND && p->op!=TK_OR ) return hintSet(pParse, pSelect, p, pItem->iCursor);

  /* AND implies what either of its operands does. OR needs both. */
  gate = p->op==TK_OR ? GATE_WHOLE : GATE_NONE;
  pLeft = hintSets(pParse, pSelect, p->pLeft, pItem, gate);
  pRight = hintSets(pParse, pSelect, p->pRight, pItem, gate);
  if( p->op==TK_AND ) return sqlite3ExprAnd(pParse, pLeft, pRight);
  if( pLeft && pRight ) return sqlite3PExpr(pParse, TK_OR, pLeft, pRight);
  sqlite3ExprDelete(pParse->db, pLeft ? pLeft : pRight);
  return 0;
}

#ifdef DEBROS_DETERMINISM
/* Returns a copy of a term beneath OR, marked for rule-costs.c. Of `public = 1 AND deleted = 0`, only the first is rare. */
static Expr *hintAlternative(Parse *pParse, const Expr *p, int gate){
  Expr *pCopy = sqlite3ExprDup(pParse->db, p, 0);
  int isEquality = p->op==TK_EQ || p->op==TK_IS || p->op==TK_IN || p->op==TK_ISNULL;
  if( pCopy && isEquality ){
    int isUnset = p->op==TK_ISNULL || (p->pRight && ExprHasProperty(p->pRight, EP_IsFalse));
    if( gate==GATE_WHOLE || !isUnset ) pCopy->op2 = HINT_ALTERNATIVE;
  }
  return pCopy;
}
#endif

/* Returns the hint for a condition, as a new expression. Where there is no better one, that is a copy. */
static Expr *hintOf(
  Parse *pParse,
  Expr *p,                            /* Reads no outer table but that of pItem */
  const SrcItem *pItem,               /* The row's table */
  int gate                            /* What p becomes if it does not read the row */
){
  sqlite3 *db = pParse->db;
  Expr *pHint = 0;

  if( db->mallocFailed ) return 0;
  assert( p!=0 );
  if( !ruleReads(p, pItem->iCursor) ){
    if( gate && hints.omitsGates ){
      hints.nOmitted++;
    }else if( gate && IsOrdinaryTable(pItem->pSTab) ){
      pHint = hintGate(pParse, p, pItem, gate);
    }
  }else if( p->op==TK_AND || p->op==TK_OR ){
    /* Gates are only needed beneath an OR. With an AND in between, they no longer admit all rows. */
    int inner = p->op==TK_OR && gate!=GATE_PART ? GATE_WHOLE : gate ? GATE_PART : GATE_NONE;
    Expr *pLeft = hintOf(pParse, p->pLeft, pItem, inner);
    pHint = sqlite3PExpr(pParse, p->op, pLeft, hintOf(pParse, p->pRight, pItem, inner));
  }else if( p->op==TK_EXISTS ){
    const Select *pSelect = p->x.pSelect;
    if( pSelect->pWhere
     && !pSelect->pPrior
     && ruleIsPlain(pSelect)
     && !ruleFind(p, hintFindArgument, 0)
    ){
      pHint = hintSets(pParse, pSelect, pSelect->pWhere, pItem, GATE_NONE);
    }
  }else if( p->op==TK_IN && ExprUseXSelect(p) ){
    if( !ExprHasProperty(p, EP_VarSelect) ){
      /* Already a set. Its copy changes, so it must not share its code with the guard's, which has the same number. */
      pHint = hintWithin(pParse, sqlite3ExprDup(db, p, 0));
      if( !db->mallocFailed ) pHint->x.pSelect->selId = ++pParse->nSelect;
    }else if( !p->x.pSelect->pPrior && probeIsEquivalent(pParse, p) ){
      /* A correlated IN has the hint of its probe, which is an EXISTS. */
      Expr *pExists = probeOfArm(pParse, p, p->x.pSelect);
      pHint = hintOf(pParse, pExists, pItem, gate);
      sqlite3ExprDelete(db, pExists);
    }
  }
  SINCE_7( if( pHint==0 && gate ) return hintAlternative(pParse, p, gate); )
  return pHint ? pHint : sqlite3ExprDup(db, p, 0);
}

/*** Planning ***/

/*
** Whether the hints for this WHERE clause may have gates. A query may, because it gets a second plan. A write has none, so
** gates must not take away a shortcut that the loop behind them would lack:
**
**   (1)  a comparison of row values
**   (2)  min() or max() by an index
**   (3)  ORDER BY with LIMIT
*/
static int hintMayGate(const WhereInfo *pWInfo){
  int i;
  if( hints.pParse==pWInfo->pParse ) return 1;
  for(i=0; i<pWInfo->sWC.nBase; i++){
    const Expr *pLeft = pWInfo->sWC.a[i].pExpr->pLeft;
    if( pLeft && sqlite3ExprIsVector(pLeft) ) return 0;                             /* (1) */
  }
  if( pWInfo->wctrlFlags & (WHERE_ORDERBY_MIN|WHERE_ORDERBY_MAX) ) return 0;        /* (2) */
  return !(pWInfo->pOrderBy && pWInfo->pSelect && pWInfo->pSelect->pLimit);         /* (3) */
}

/*
** Gives the planner the hint for one term of the guard of pItem. A sync client's filter on an unrestricted connection is
** its own hint, and so is a term with a function such as random().
*/
static void hintInsert(WhereInfo *pWInfo, SrcItem *pItem, Expr *pTerm){
  Parse *pParse = pWInfo->pParse;
  WhereClause *pWC = &pWInfo->sWC;
  int i = pWC->nTerm, nBase = pWC->nBase;

  assert( (pWInfo->wctrlFlags & WHERE_OR_SUBCLAUSE)==0 );
  if( pParse->db==rls.db && !ruleIsVolatile(pTerm) ){
    int omitsGates = hints.omitsGates;
    hints.omitsGates |= !hintMayGate(pWInfo);
    pTerm = hintOf(pParse, pTerm, pItem, GATE_NONE);
    hints.omitsGates = omitsGates;
    SINCE_7( if( pTerm==0 ) return; )
    if( sqlite3ExprDeferredDelete(pParse, pTerm) || pParse->db->mallocFailed ) return;
  }

  /* A hidden row on the right of a LEFT JOIN is no match, as if the rule were part of ON. */
  if( pItem->fg.jointype & JT_LEFT ) sqlite3SetJoinExpr(pTerm, pItem->iCursor, EP_OuterON);

  /* Virtual terms can select an index, but are never evaluated. nBase counts only the statement's own terms. */
  sqlite3WhereSplit(pWC, pTerm, TK_AND);
  for(; i<pWC->nTerm; i++) pWC->a[i].wtFlags |= TERM_VIRTUAL;
  pWC->nBase = nBase;
}

/* Called before a loop is planned. Does nothing unless that is the loop for an operand of OR, and has a gate. */
static void hintCodeGates(WhereInfo *pWInfo){
  Parse *pParse = pWInfo->pParse;
  const WhereClause *pAround = pAroundOr;     /* The clause that contains the OR */
  int i;

  /* Each gate becomes a jump around the loop, and its term becomes true. */
  pWInfo->gate = 0;
  SINCE_7( pWInfo->pAround = pAround; )
  for(i=0; (pWInfo->wctrlFlags & WHERE_OR_SUBCLAUSE) && i<pWInfo->sWC.nTerm && !pParse->db->mallocFailed; i++){
    WhereTerm *pTerm = &pWInfo->sWC.a[i];
    Expr *pCondition, *pTrue;
    if( pTerm->pExpr->op!=TK_GE || pTerm->pExpr->op2==GATE_NONE ) continue;
    assert( pTerm->pExpr->op2==GATE_PART || pTerm->pExpr->op2==GATE_WHOLE );
    assert( pTerm->pExpr->pRight->op==TK_CASE && ExprUseXList(pTerm->pExpr->pRight) );
    assert( (pTerm->wtFlags & TERM_DYNAMIC)==0 );
    pCondition = pTerm->pExpr->pRight->x.pList->a[0].pExpr;
    pWInfo->pGate = pCondition;
    sqlite3ExprIfFalseDup(pParse, pCondition, pWInfo->iBreak, SQLITE_JUMPIFNULL);
    pWInfo->gate = MAX(pWInfo->gate, pTerm->pExpr->op2);
    pTrue = sqlite3ExprInt32(pParse->db, 1);
    if( pTrue==0 ) return;
    pTerm->pExpr = pTrue;
    pTerm->wtFlags |= TERM_DYNAMIC|TERM_VIRTUAL;
  }

  /*
  ** Behind the gate, the planner chooses among the terms around the OR. SQLite itself passes on only some of them, so
  ** add copies of all that are original, not yet coded, and simple.
  */
  assert( pWInfo->gate==GATE_NONE || pAround->pWInfo->pParse==pParse );
  for(i=0; pWInfo->gate && i<pAround->nTerm; i++){
    const WhereTerm *pTerm = &pAround->a[i];
    Expr *p = pTerm->pExpr;
    if( pTerm->iParent>=0 || (pTerm->wtFlags & (TERM_CODED|TERM_VARSELECT|TERM_LIKEOPT|TERM_SLICE)) ) continue;
    if( p->op==TK_OR || (p->pLeft && sqlite3ExprIsVector(p->pLeft)) || ruleIsVolatile(p) ) continue;
    p = sqlite3ExprDup(pParse->db, p, 0);
    SINCE_7( if( p==0 ) return; )
    if( sqlite3ExprDeferredDelete(pParse, p) || pParse->db->mallocFailed ) return;
    whereClauseInsert(&pWInfo->sWC, p, TERM_VIRTUAL);
  }
}

/* Called for each loop that is compiled. If it is behind a gate that admits all rows, or scans, adds that to hints.pOpen. */
static void hintNoteGate(WhereInfo *pWInfo, WhereLoop *pLoop){
  Parse *pParse = pWInfo->pParse;
  if( hints.pParse==pParse
   && (pWInfo->gate==GATE_WHOLE || (pWInfo->gate && pLoop->nLTerm==0))
  ){
    Expr *pCopy = sqlite3ExprDup(pParse->db, pWInfo->pGate, 0);
    hints.pOpen = hints.pOpen ? sqlite3PExpr(pParse, TK_OR, hints.pOpen, pCopy) : pCopy;
  }
}

/* Whether a term of the clause relates the rows of a cursor to the caller. */
static int hintSelectsCaller(const WhereClause *pWC, int iCursor){
  int i;
  for(i=0; i<pWC->nTerm; i++){
    if( ruleReads(pWC->a[i].pExpr, iCursor) && ruleFind(pWC->a[i].pExpr, ruleFindCaller, 0) ) return 1;
  }
  return 0;
}

#ifdef DEBROS_DETERMINISM
/* Whether a condition has `column IN (SELECT … caller())` beneath AND and OR. */
static int hintHasSetFor(Expr *p, const Expr *pColumn){
  if( p->op==TK_AND || p->op==TK_OR ) return hintHasSetFor(p->pLeft, pColumn) || hintHasSetFor(p->pRight, pColumn);
  return p->op==TK_IN && ExprUseXSelect(p)
      && p->pLeft->op==TK_COLUMN && p->pLeft->iTable==pColumn->iTable && p->pLeft->iColumn==pColumn->iColumn
      && ruleFind(p, ruleFindCaller, 0);
}

/* Whether a term such as `task = 1` names one value of a column for which the rule has a whole set. */
static int hintNarrowsSet(const WhereTerm *pTerm){
  int i;
  for(i=0; i<pTerm->pWC->nTerm; i++){
    if( hintHasSetFor(pTerm->pWC->a[i].pExpr, pTerm->pExpr->pLeft) ) return 1;
  }
  return 0;
}
#endif

/*
** Without statistics, SQLite takes `deleted = 0` for ten rows, and prefers its index to that of the caller's teams. This
** returns true for such a term:
**
**   (1)  It is `column = value` or `column IS NULL`.
**   (2)  The table has no statistics.
**   (3)  The column is neither unique nor part of the primary key.
**   (4)  The value looks like a flag, or is any literal of a rule. From level 7, it does not narrow a set.
**   (5)  Another term selects the caller's rows of that table.
*/
static int hintIsUnselective(const WhereTerm *pTerm, int isRule){
  const Expr *p = pTerm->pExpr, *pColumn = p->pLeft;
  if( (p->op!=TK_EQ && p->op!=TK_ISNULL)
   || pColumn->op!=TK_COLUMN
   || pColumn->iColumn<0
   || pColumn->y.pTab==0
  ){
    return 0;                                                                                           /* (1) */
  }
  if( pColumn->y.pTab->tabFlags & TF_HasStat1 ) return 0;                                               /* (2) */
  if( pColumn->y.pTab->aCol[pColumn->iColumn].colFlags & (COLFLAG_UNIQUE|COLFLAG_PRIMKEY) ) return 0;   /* (3) */
  if( p->op==TK_EQ ){
    const Expr *pValue = p->pRight;
    int isFlag = pValue->op==TK_TRUEFALSE || (ExprHasProperty(pValue, EP_IntValue) && pValue->u.iValue<=1);
    if( !isFlag && !(isRule && rlsIsLiteral(pValue) && pValue->op!=TK_VARIABLE) ) return 0;             /* (4) */
    SINCE_7( if( hintNarrowsSet(pTerm) ) return 0; )
  }
  return hintSelectsCaller(pTerm->pWC, pColumn->iTable);                                                /* (5) */
}

/* Called before a loop is planned. Only the last terms, with the hints, are weighed, so that the work stays linear. */
static void hintWeigh(WhereInfo *pWInfo){
  WhereClause *pWC = &pWInfo->sWC;
  int i;
  if( (pWInfo->pParse->db!=rls.db && pScans==0) || pWInfo->pParse->db->mallocFailed ) return;
  for(i=MAX(0, pWC->nTerm-16); i<pWC->nTerm; i++){
    if( hintIsUnselective(&pWC->a[i], i>=pWC->nBase || pScans) ){
      pWC->a[i].truthProb = HINT_UNSELECTIVE;
    }
  }
}

/*
** Takes the place of sqlite3Select() for a statement that is a query. If its plan has gates, it gets a second plan without
** them, for callers who pass one. Otherwise an administrator's `ORDER BY id LIMIT 20` would sort the whole table.
**
**   addrChoice:   Goto choose          (Noop if there are no gates)
**   first:        the plan with gates
**   addrDone:     Goto done
**   choose:       unless hints.pOpen, Goto first
**                 the plan without gates
**   done:
*/
static void hintSelect(Parse *pParse, Select *p, SelectDest *pDest){
  sqlite3 *db = pParse->db;
  SelectDest dest = *pDest;           /* For the second plan, because compiling changes both *pDest and *p */
  Vdbe *v = rlsRestricts(pParse) && pParse!=rls.pRuleParse && pParse->nErr==0 ? sqlite3GetVdbe(pParse) : 0;
  Select *pCopy;
  int i, addrChoice;

  if( v==0 ){
    sqlite3Select(pParse, p, pDest);
    return;
  }
  assert( hints.pParse==0 && hints.pOpen==0 && hints.omitsGates==0 );
  pCopy = sqlite3SelectDup(db, p, 0);
  addrChoice = sqlite3VdbeAddOp0(v, OP_Goto);
  hints.pParse = pParse;
  SINCE_7( hints.nList = 0; )
  sqlite3Select(pParse, p, pDest);
  hints.pParse = 0;

  if( hints.pOpen && pParse->nErr==0 ){
    int addrDone = sqlite3VdbeAddOp0(v, OP_Goto);
    sqlite3VdbeJumpHere(v, addrChoice);
    sqlite3ExprIfFalse(pParse, hints.pOpen, addrChoice+1, SQLITE_JUMPIFNULL);
    /* Otherwise SQLite reuses the first plan's code for the sets of IN. */
    for(i=addrChoice; i<addrDone && !db->mallocFailed; i++){
      if( v->aOp[i].p4type==P4_SUBRTNSIG ) v->aOp[i].p4.pSubrtnSig->bComplete = 0;
    }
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
