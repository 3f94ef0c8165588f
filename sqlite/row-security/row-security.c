/*
** Row-level security inside SQLite. docs/internals/decisions/row-level-security.md explains the design, and row-security.ts lists
** where SQLite calls this file. An instance has at most one restricted connection.
**
** A rule is only ever combined with other SQL as a syntax tree, never as text.
*/

enum { RLS_READ, RLS_INSERT, RLS_UPDATE, RLS_DELETE, RLS_ACTIONS };
static const char *const rlsActions[RLS_ACTIONS] = {"read", "insert", "update", "delete"};

/* The tests of a changed row. "Old" and "new" say which version of the row bare column names refer to. */
enum { TEST_INSERTED, TEST_UPDATED_NEW, TEST_UPDATED_OLD, TEST_DELETED, TEST_RETURNED, RLS_TESTS };
static const u8 rlsActionOf[RLS_TESTS] = {RLS_INSERT, RLS_UPDATE, RLS_UPDATE, RLS_DELETE, RLS_READ};

/* What a statement reports while it runs. SQLITE_INSERT, _UPDATE and _DELETE come before the triggers of a row. */
enum { EVENT_BEGIN = -1, EVENT_WRITTEN = -2, EVENT_BARRIER = -3, EVENT_END = -4 };

/* Each run verifies at least one more row, so without a limit the work could be quadratic. */
#define RLS_RERUNS_MAX 100

/* Released builds have no rules for topics. */
#ifndef DEBROS_RULE_PLANS
#define topicIsTable(pTab) 0
#define topicActionOf(pItem) RLS_READ
#define topicFindTable(pParse, zName, action) sqlite3FindTable(db, zName, "main")
#endif

/*
** For SrcItem.colUsed. Its last bit stands for all columns from the 64th on. If a table has none of those, that bit makes
** SQLite allocate too little for an automatic index.
*/
#ifdef DEBROS_DETERMINISM
#define allColumnsOf(pTab) ((pTab)->nCol>=BMS ? ALLBITS : MASKBIT((pTab)->nCol)-1)
#else
#define allColumnsOf(pTab) ALLBITS
#endif

typedef struct RlsTarget RlsTarget;

typedef struct RlsTest {
  RlsTarget *pTarget;
  sqlite3_stmt *pStmt;                /* Returns a row if the test passes */
  char *zError;                       /* Why there is no statement */
  u64 reads;                          /* The tables that it reads, see rlsBitOf() */
#ifdef DEBROS_FAILURES
  int isBroken;                       /* Whether zError is about an invalid rule */
#endif
} RlsTest;

/* A table or view with rules. */
struct RlsTarget {
  char *zName;
  char *azRule[RLS_ACTIONS];
  FuncDef report;                     /* Called by statements that write to it */
  int isView;
  int *aStorage;                      /* Where triggers have each column, after the rowid */
  int nValue;                         /* Of a change: the old rowid and columns, then the new ones */
  u8 *aIsNeeded;                      /* For each of these, whether a test reads it. 0 before the first write */
  RlsTest aTest[RLS_TESTS];
};

typedef struct RlsChange {
  int op;
  int nValue;
  sqlite3_value *apValue[];
} RlsChange;

typedef struct RlsChanges {
  RlsChange **a;
  int n, nAlloc;
} RlsChanges;

static struct {
  sqlite3 *db;
  Hash targets;
  int nTrust;                         /* Above 0 while the owner's SQL is compiled */
  void (*xPreUpdate)(void*, sqlite3*, int, const char*, const char*, i64, i64);

  /* While a statement is compiled */
  Parse *pRuleParse;                  /* Only parses, and leaves its SELECT in pParsed */
  Select *pParsed;
  RlsTest *pTest;                     /* The test that is being compiled or run */
  Parse *pWriteParse;                 /* The last one with a target */
  RlsTarget *pWriteTarget;
  const char *zPinned;                /* The rule whose names are being recorded */
  char **azQualifier;                 /* By their positions in it */
  sqlite3_str *pBindings;             /* See debros_pin_rule() */

  /* While a statement writes */
  Vdbe *pRun;
  RlsTarget *pTarget;
  int returns;
  u64 changed;                        /* The tables that it has changed so far, also through triggers */
  RlsChanges unchecked;
  RlsChanges returned;
  RlsChanges proposed;                /* The row whose BEFORE triggers ran last, unless it was written */
  i64 nTotalBefore;                   /* total_changes() before those triggers */
  i64 aCounter[3];                    /* debros_counters() before the statement */
  RlsChanges early;                   /* Rows whose rules need the state before the statement, which is gone */
  int nVerified;                      /* So many of them have passed after an earlier run was rolled back */
  int nSeen;                          /* So many of them have come up in this run */
  int wantsRerun;
  int nRerun;
  char *zDenial;
#ifdef DEBROS_FAILURES
  int denialCode;
#endif
} rls;

/* Whether this is the caller's own statement, rather than a trigger, a rule, or SQL that an extension runs. */
static int rlsRestricts(Parse *pParse){
  sqlite3 *db = pParse->db;
  /* SQLite removes the authorizer while it only looks for the column names of a view. */
  return db==rls.db && rls.nTrust==0 && rls.pTest==0 && pParse->pOuterParse==0 && db->nVdbeExec==0 && db->xAuth!=0;
}

/* Sets of tables are Bloom filters. A false positive only causes a rerun. Any write may change a virtual table. */
static u64 rlsBitOf(const Table *pTab){
  return IsVirtual(pTab) ? ~(u64)0 : (u64)1<<(pTab->tnum%64);
}

static const char *rlsWhyClosed(const Table *pTab){
  if( topicIsTable(pTab) ) return 0;
  if( sqlite3_strnicmp(pTab->zName, "sqlite_", 7)==0 || sqlite3_strnicmp(pTab->zName, "debros_", 7)==0 ){
    return "%s must stay closed";
  }
  if( IsVirtual(pTab) || (pTab->tabFlags & TF_Shadow) ){
    return "%s belongs to a virtual table: put the rule on a view of that table";
  }
  return 0;
}

static const char *rlsRuleOf(const Table *pTab, int action){
  RlsTarget *pTarget = sqlite3HashFind(&rls.targets, pTab->zName);
  return pTarget==0 || rlsWhyClosed(pTab) ? 0 : pTarget->azRule[action];
}

/*** Rules as syntax trees ***/

/* Takes over the text, which is freed. Returns 0 after an error. */
static Select *rlsParse(Parse *pParse, char *zSql){
  static const Token name = {"", 0};
  sqlite3 *db = pParse->db;
  Select *pSelect;
  DbFixer fixer;
  Parse s;
  assert( rls.pRuleParse==0 );
  if( zSql==0 ){
    sqlite3OomFault(db);
    return 0;
  }
  sqlite3ParseObjectInit(&s, db);
  s.bHasWith = 1;                     /* otherwise the parser generates code for VALUES */
  s.nSelect = pParse->nSelect;        /* subqueries with the same number share their code */
  rls.pRuleParse = &s;
  rls.pParsed = 0;
  sqlite3RunParser(&s, zSql);
  rls.pRuleParse = 0;
  pSelect = rls.pParsed;
  pParse->nSelect = s.nSelect;
  if( s.nErr==0 && s.nVar>0 ) sqlite3ErrorMsg(&s, "it must not have placeholders");
  if( s.nErr==0 && (pSelect==0 || s.zTail[0] || pSelect->pPrior || pSelect->pGroupBy || pSelect->pHaving
   || pSelect->pOrderBy || pSelect->pLimit || pSelect->pWinDefn) ){
    sqlite3ErrorMsg(&s, "it must be one expression");
  }
  if( s.nErr==0 ){                    /* as in a view, names refer to the main database */
    sqlite3FixInit(&fixer, &s, 0, "rule", &name);
    sqlite3FixSelect(&fixer, pSelect);
  }
  if( s.nErr || s.zErrMsg ){
    SINCE_7( db->pParse = s.pOuterParse; )    /* only the current parser may get an error */
    sqlite3ErrorMsg(pParse, "%s", s.zErrMsg ? s.zErrMsg : "out of memory");
    SINCE_7( db->pParse = &s; )
    sqlite3SelectDelete(db, pSelect);
    pSelect = 0;
  }
  sqlite3DbFree(db, s.zErrMsg);
  if( s.pVdbe ) sqlite3VdbeFinalize(s.pVdbe);
  sqlite3ParseObjectReset(&s);
  sqlite3_free(zSql);
  return pSelect;
}

#define RLS_BEFORE_RULE "SELECT 1 WHERE "

static Expr *rlsParseRule(Parse *pParse, const char *zRule){
  Select *pSelect = rlsParse(pParse, sqlite3_mprintf(RLS_BEFORE_RULE "%s\n;", zRule));
  Expr *pRule = pSelect ? pSelect->pWhere : 0;
  if( pSelect ) pSelect->pWhere = 0;
  sqlite3SelectDelete(pParse->db, pSelect);
  return pRule;
}

/* Between these two, names are resolved with the owner's rights, and apart from the caller's statement. */
typedef struct RlsOwner {
  With *pWith;
  Table *pTriggerTab;
  u64 flags;
} RlsOwner;

static RlsOwner rlsBeginOwner(Parse *pParse){
  RlsOwner before = {pParse->pWith, pParse->pTriggerTab, pParse->db->flags};
  pParse->pWith = 0;
  pParse->pTriggerTab = 0;
  pParse->db->flags &= ~(u64)SQLITE_DqsDML;   /* a misspelled "name" is an error, not a string */
  rls.nTrust++;
  return before;
}

static void rlsEndOwner(Parse *pParse, RlsOwner before, const Table *pTab, int action){
  assert( rls.nTrust>0 );
  rls.nTrust--;
  pParse->pWith = before.pWith;
  pParse->pTriggerTab = before.pTriggerTab;
  pParse->db->flags |= before.flags & SQLITE_DqsDML;
  if( pParse->nErr ){
    sqlite3ErrorMsg(pParse, "the rule for %s on %s is wrong: %s", rlsActions[action], pTab->zName, pParse->zErrMsg);
    because(pParse, REASON_RULE_BROKEN);
  }
}

/* The cursors that bare names, `old.` and `new.` refer to. */
typedef struct RlsRows {
  int iRow, iOld, iNew;
  Bitmask colUsed;                    /* Result: the columns that are read of the first two */
} RlsRows;

typedef union RlsScope {
  SrcList list;
  u8 space[SZ_SRCLIST(2)];
} RlsScope;

static SrcItem *rlsAddToScope(RlsScope *pScope, Table *pTab, const char *zAlias, int iCursor){
  SrcItem *pItem = &pScope->list.a[pScope->list.nSrc++];
  assert( pScope->list.nSrc<=2 );
  pItem->zName = pTab->zName;
  pItem->zAlias = (char*)zAlias;
  pItem->pSTab = pTab;
  pItem->iCursor = iCursor;
  return pItem;
}

static void rlsResolve(Parse *pParse, Expr *pExpr, Table *pTab, int action, RlsRows *pRows){
  RlsScope row, versions;
  NameContext inner, outer;
  SrcItem *pRow, *pOld = 0;
  memset(&row, 0, sizeof(row));
  memset(&versions, 0, sizeof(versions));
  memset(&inner, 0, sizeof(inner));
  memset(&outer, 0, sizeof(outer));
  pRow = rlsAddToScope(&row, pTab, 0, pRows->iRow);
  if( action==RLS_UPDATE || action==RLS_DELETE ) pOld = rlsAddToScope(&versions, pTab, "old", pRows->iOld);
  if( action==RLS_UPDATE || action==RLS_INSERT ) rlsAddToScope(&versions, pTab, "new", pRows->iNew);
  inner.pParse = outer.pParse = pParse;
  inner.pSrcList = &row.list;
  inner.pNext = &outer;
  outer.pSrcList = &versions.list;
  sqlite3ResolveExprNames(&inner, pExpr);
  pRows->colUsed |= pRow->colUsed | (pOld ? pOld->colUsed : 0);
}

/* Returns the resolved rule, which lives as long as pParse, or 0 after an error. A missing rule is an error. */
static Expr *rlsRule(Parse *pParse, Table *pTab, int action, const char *zRule, RlsRows *pRows){
  RlsOwner before;
  Expr *pRule;
  if( pParse->nErr || (IsView(pTab) && sqlite3ViewGetColumnNames(pParse, pTab)) ) return 0;
  if( zRule==0 ){
    sqlite3ErrorMsg(pParse, "no rule allows callers to %s rows of %s", rlsActions[action], pTab->zName);
    because(pParse, REASON_DENIED);
    return 0;
  }
  before = rlsBeginOwner(pParse);
  pRule = rlsParseRule(pParse, zRule);
  if( pRule && sqlite3ExprDeferredDelete(pParse, pRule) ) pRule = 0;
  if( pRule ) rlsResolve(pParse, pRule, pTab, action, pRows);
  rlsEndOwner(pParse, before, pTab, action);
  return pParse->nErr ? 0 : pRule;
}

/*** Reads ***/

static int rlsIsValueTable(const Table *pTab){
  static const char *const azName[] = {"json_each", "json_tree", "jsonb_each", "jsonb_tree"};
  int i;
  for(i=0; i<ArraySize(azName) && (pTab->tabFlags & TF_Eponymous); i++){
    if( sqlite3_stricmp(pTab->zName, azName[i])==0 ) return 1;
  }
  return 0;
}

/* Called for each name in a FROM clause that has turned out to be a table or a view. */
static void rlsRead(Parse *pParse, SrcItem *pItem){
  Table *pTab = pItem->pSTab;
  if( IsView(pTab) || rlsIsValueTable(pTab) ) return;
  if( rls.pTest ) rls.pTest->reads |= rlsBitOf(pTab);
  devRead(pParse, pItem);
  if( !rlsRestricts(pParse) ) return;
  pItem->fg.isRuled = 1;
  /* The planner may drop the table, but a closed one is an error all the same. */
  if( rlsRuleOf(pTab, topicActionOf(pItem))==0 ) rlsRule(pParse, pTab, topicActionOf(pItem), 0, 0);
}

/* Returns `SELECT * FROM table WHERE read rule AND pMore`, not yet resolved. Call this as the owner. */
static Select *rlsReadable(Parse *pParse, Table *pTab, Expr *pMore){
  assert( rls.nTrust>0 );
  Select *pSelect = rlsParse(pParse, sqlite3_mprintf("SELECT * FROM \"%w\"", pTab->zName));
  Expr *pWhere = sqlite3ExprAnd(pParse, pMore, rlsParseRule(pParse, rlsRuleOf(pTab, RLS_READ)));
  if( pSelect ) pSelect->pWhere = pWhere;
  else sqlite3ExprDelete(pParse->db, pWhere);
  return pSelect;
}

/*
** A view with a read rule reads with the owner's rights, behind a barrier. Returns 0 for other views: their tables are
** guarded as if the caller had named them.
*/
static int rlsAttachView(Parse *pParse, SrcItem *pItem){
  Table *pView = pItem->pSTab;
  RlsOwner before;
  Select *pSelect;
  /* The rows of UPDATE ... FROM are computed before the guard says which columns it reads. */
  if( pItem->fg.ruleAction ) pItem->colUsed = allColumnsOf(pView);
  if( !rlsRestricts(pParse) || rlsRuleOf(pView, RLS_READ)==0 ) return 0;
  pItem->fg.isRuled = 1;
  before = rlsBeginOwner(pParse);
  pSelect = rlsReadable(pParse, pView, 0);
  if( pSelect && sqlite3SrcItemAttachSubquery(pParse, pItem, pSelect, 0) ) sqlite3SelectPrep(pParse, pSelect, 0);
  rlsEndOwner(pParse, before, pView, RLS_READ);
  return 1;
}

/* What a column of a view leads to. */
#define RLS_ARGUMENT 1                /* A hidden column of a virtual table, whose comparison can fail */
#define RLS_SEARCHABLE 2              /* A column of an FTS5 table that is always the outermost loop */

static int rlsColumnKind(const Select *pSelect, int iCol){
  const Select *p;
  int i, kind = 0;
  for(p=pSelect; p && iCol>=0; p=p->pPrior){
    const Expr *pExpr = sqlite3ExprSkipCollateAndLikely(p->pEList->a[iCol].pExpr);
    for(i=0; pExpr->op==TK_COLUMN && pExpr->iColumn>=0 && i<p->pSrc->nSrc; i++){
      const SrcItem *pItem = &p->pSrc->a[i];
      const Table *pTab = pItem->pSTab;
      if( pItem->iCursor!=pExpr->iTable ) continue;
      if( pItem->fg.isSubquery ){
        kind |= rlsColumnKind(pItem->u4.pSubq->pSelect, pExpr->iColumn);
        if( pItem->fg.isCte ) kind &= ~RLS_SEARCHABLE;
      }else if( IsVirtual(pTab) ){
        const Column *pCol = &pTab->aCol[pExpr->iColumn];
        if( pCol->colFlags & COLFLAG_HIDDEN ) kind |= RLS_ARGUMENT;
        if( sqlite3_stricmp(pTab->u.vtab.azArg[0], "fts5")==0 && sqlite3_stricmp(pCol->zCnName, "rank")!=0 ){
          kind |= RLS_SEARCHABLE;
        }
      }
    }
  }
  p = pSelect;
  if( p->pPrior || p->pSrc->nSrc!=1 || p->pLimit || p->pWin || (p->selFlags & (SF_Aggregate|SF_Distinct)) ){
    kind &= ~RLS_SEARCHABLE;
  }
  return kind;
}

static int rlsKindOf(const Expr *p, const SrcItem *pView){
  return p->op==TK_COLUMN && p->iTable==pView->iCursor ? rlsColumnKind(pView->u4.pSubq->pSelect, p->iColumn) : 0;
}

static int rlsIsLiteral(const Expr *p){
  if( p->op==TK_UMINUS ) return p->pLeft->op==TK_INTEGER || p->pLeft->op==TK_FLOAT;
  return p->op==TK_INTEGER || p->op==TK_FLOAT || p->op==TK_STRING || p->op==TK_BLOB || p->op==TK_NULL
      || p->op==TK_VARIABLE;
}

static int rlsIsPlainValue(const Expr *p, const SrcItem *pView){
  if( p==0 || rlsIsLiteral(p) ) return 1;
  return p->op==TK_COLUMN && !ExprHasProperty(p, EP_FixedCol) && !(rlsKindOf(p, pView) & RLS_ARGUMENT);
}

static int rlsIsMatch(const Expr *p){
  return p->op==TK_FUNCTION && ExprHasProperty(p, EP_InfixFunc) && sqlite3_stricmp(p->u.zToken, "match")==0;
}

/* Only terms whose failure cannot depend on a row pass the barrier of a view, where they can use its indexes. */
static int rlsMayPush(Expr *pTerm, SrcItem *pView){
  int i;
  if( !pView->fg.isRuled ) return 1;
  if( rlsIsMatch(pTerm) ){
    ExprList *pArgs = pTerm->x.pList;
    const Expr *pColumn = pArgs->a[1].pExpr;
    if( pArgs->nExpr!=2 || !sqlite3ExprIsConstant(0, pArgs->a[0].pExpr) || ExprHasProperty(pColumn, EP_FixedCol) ) return 0;
    if( !(rlsKindOf(pColumn, pView) & RLS_SEARCHABLE) ) return 0;
    ExprSetProperty(pTerm, EP_ConstFunc);
    return 1;
  }
  switch( pTerm->op ){
    case TK_EQ: case TK_NE: case TK_LT: case TK_LE: case TK_GT: case TK_GE: case TK_IS: case TK_ISNOT:
    case TK_ISNULL: case TK_NOTNULL: case TK_IN: case TK_BETWEEN:
      if( ExprUseXSelect(pTerm) ) return 0;
      for(i=0; pTerm->x.pList && i<pTerm->x.pList->nExpr; i++){
        if( !rlsIsPlainValue(pTerm->x.pList->a[i].pExpr, pView) ) return 0;
      }
      return rlsIsPlainValue(pTerm->pLeft, pView) && rlsIsPlainValue(pTerm->pRight, pView);
    default:
      return 0;
  }
}

/* SQLite also tests a term outside of the subquery into which it was pushed, where MATCH cannot work. */
static void rlsPushed(Expr *pTerm, SrcItem *pItem){
  if( !pItem->fg.isRuled || !rlsIsMatch(pTerm) ) return;
  pTerm->op = TK_INTEGER;
  pTerm->u.iValue = 1;
  ExprSetProperty(pTerm, EP_IntValue|EP_IsTrue);
}

static int rlsFindCursor(Walker *pWalker, Expr *p){
  if( p->op==TK_COLUMN && p->iTable==pWalker->u.iCur ) pWalker->eCode = 1;
  return WRC_Continue;
}

/* Appends copies of the operands of AND, except for those that read the cursor iExcept. */
static ExprList *rlsAppendTerms(Parse *pParse, ExprList *pTerms, Expr *p, int iExcept){
  Walker w;
  if( p==0 ) return pTerms;
  if( p->op==TK_AND ){
    return rlsAppendTerms(pParse, rlsAppendTerms(pParse, pTerms, p->pLeft, iExcept), p->pRight, iExcept);
  }
  memset(&w, 0, sizeof(w));
  w.xExprCallback = rlsFindCursor;
  w.xSelectCallback = sqlite3SelectWalkNoop;
  w.u.iCur = iExcept;
  sqlite3WalkExpr(&w, p);
  return w.eCode ? pTerms : sqlite3ExprListAppend(pParse, pTerms, sqlite3ExprDup(pParse->db, p, 0));
}

static ExprList *devAppendFilter(Parse*, ExprList*, Table*, RlsRows*);

/*
** The terms that a row must pass before the caller's own see it: the read rule, for the target of UPDATE or DELETE what
** that rule says about the old row, and a sync client's filter. They live as long as pParse. 0 if there are none.
*/
static ExprList *rlsGuardOf(Parse *pParse, SrcItem *pItem){
  Table *pTab = pItem->pSTab;
  int action = pItem->fg.ruleAction;
  RlsRows rows = {pItem->iCursor, pItem->iCursor, 0, 0};
  ExprList *pTerms = 0;
  if( !pItem->fg.isRuled && action==RLS_READ ) return 0;
  rows.iNew = pParse->nTab++;
  if( topicActionOf(pItem)==RLS_INSERT && pParse->db==rls.db ){
    rows.iNew = rows.iRow;
    pTerms = rlsAppendTerms(pParse, pTerms, rlsRule(pParse, pTab, RLS_INSERT, rlsRuleOf(pTab, RLS_INSERT), &rows), -2);
  }else if( !IsView(pTab) && pParse->db==rls.db ){
    pTerms = rlsAppendTerms(pParse, pTerms, rlsRule(pParse, pTab, RLS_READ, rlsRuleOf(pTab, RLS_READ), &rows), -2);
  }
  if( action!=RLS_READ ){
    pTerms = rlsAppendTerms(pParse, pTerms, rlsRule(pParse, pTab, action, rlsRuleOf(pTab, action), &rows), rows.iNew);
  }
  if( pItem->fg.isOwn ) pTerms = devAppendFilter(pParse, pTerms, pTab, &rows);
  /* No table of a restricted caller is without a guard. */
  assert( pTerms!=0 || IsView(pTab) || pParse->db!=rls.db || pParse->nErr>0 || pParse->db->mallocFailed );
  pItem->colUsed |= rows.colUsed;
  return pTerms ? sqlite3ParserAddCleanup(pParse, sqlite3ExprListDeleteGeneric, pTerms) : 0;
}

static int rlsHasSubquery(const ExprList *pTerms){
  return pTerms && (sqlite3ExprListFlags(pTerms) & EP_Subquery)!=0;
}

static void rlsCodeEvent(Parse *pParse, int event, int reg){
  Vdbe *v = sqlite3GetVdbe(pParse);
  int regArgs = pParse->nMem+1;
  if( v==0 || rls.pWriteParse!=pParse ) return;
  assert( rls.pWriteTarget!=0 && pParse->pToplevel==0 );
  pParse->nMem += 3;
  sqlite3VdbeAddOp2(v, OP_Integer, event, regArgs);
  sqlite3VdbeAddOp2(v, OP_Integer, reg, regArgs+1);
  sqlite3VdbeAddFunctionCall(pParse, 0, regArgs, regArgs+2, 2, &rls.pWriteTarget->report, 0);
}

/*
** Called before the loops of a query are planned. Returns its flags. The planner gets a copy of each guard as virtual
** terms, which can select an index, but are never evaluated: nothing that it does with them can weaken the guard.
*/
static u16 rlsPlan(WhereInfo *pWInfo, int nTab){
  Parse *pParse = pWInfo->pParse;
  SrcList *pItems = pWInfo->pTabList;
  int hasHints = !(pWInfo->wctrlFlags & WHERE_OR_SUBCLAUSE) && nTab>0 && !(pItems->a[0].fg.jointype & JT_LTORJ);
  int i, j;
  SINCE_7( if( skipIsOperand(pWInfo) ) return pWInfo->wctrlFlags; )
  for(i=0; i<nTab; i++){
    SrcItem *pItem = &pItems->a[i];
    ExprList *pTerms = rlsGuardOf(pParse, pItem);
    if( rlsHasSubquery(pTerms) || (pItem->fg.isRuled && IsView(pItem->pSTab)) ){
      pWInfo->wctrlFlags &= ~WHERE_ONEPASS_MULTIROW;    /* all rows are found before the first is written */
      rlsCodeEvent(pParse, EVENT_BARRIER, 0);
    }
    for(j=0; hasHints && pTerms && j<pTerms->nExpr && !pParse->db->mallocFailed; j++){
      Expr *pHint = pTerms->a[j].pExpr;
#ifdef DEBROS_RULE_PLANS
      hintInsert(pWInfo, pItem, pHint);
#else
      if( pItem->fg.jointype & JT_LEFT ) sqlite3SetJoinExpr(pHint, pItem->iCursor, EP_OuterON);
      whereClauseInsert(&pWInfo->sWC, pHint, TERM_VIRTUAL);
#endif
    }
  }
  return pWInfo->wctrlFlags;
}

static void rlsCodeTerms(Parse *pParse, ExprList *pTerms, int addrFalse){
  int i;
  for(i=0; pTerms && i<pTerms->nExpr && pParse->nErr==0; i++){
    sqlite3ExprIfFalse(pParse, pTerms->a[i].pExpr, addrFalse, SQLITE_JUMPIFNULL);
  }
}

/* Called when a loop has positioned its cursor, before any term is tested. */
static void rlsCodeGuard(Parse *pParse, SrcItem *pItem, int addrSkip){
  rlsCodeTerms(pParse, rlsGuardOf(pParse, pItem), addrSkip);
}

/*
** SQLite computes the end of a range after its seek has found a row, so an error there would show that a hidden row is
** in the range. This computes it before. Returns the first of n registers, or 0 if there is no need.
*/
static int rlsCodeRangeEnd(Parse *pParse, SrcItem *pItem, WhereTerm *pEnd, int n){
  int reg = pParse->nMem+1;
  if( !pItem->fg.isRuled || pEnd==0 || (pEnd->wtFlags & TERM_LIKEOPT) ) return 0;
  pParse->nMem += n;
  codeExprOrVector(pParse, pEnd->pExpr->pRight, reg, n);
  return reg;
}

#define RLS_PROTECTED "the rules of %s hide or protect a row with the same key"

/* DO UPDATE reaches its row without a loop. */
static void rlsCodeUpsertGuard(Parse *pParse, Table *pTab, int iCursor){
  Vdbe *v = pParse->pVdbe;
  ExprList *pTerms;
  SrcItem item;
  int addrDenied, addrAllowed;
  if( !rlsRestricts(pParse) ) return;
  memset(&item, 0, sizeof(item));
  item.pSTab = pTab;
  item.iCursor = iCursor;
  item.fg.isRuled = 1;
  item.fg.ruleAction = RLS_UPDATE;
  pTerms = rlsGuardOf(pParse, &item);
#ifdef DEBROS_RULE_PLANS
  for(int i=0; pTerms && i<pTerms->nExpr; i++) ruleProbe(pParse, &pTerms->a[i].pExpr, 0);
#endif
  if( rlsHasSubquery(pTerms) ) rlsCodeEvent(pParse, EVENT_BARRIER, 0);
  addrDenied = sqlite3VdbeMakeLabel(pParse);
  rlsCodeTerms(pParse, pTerms, addrDenied);
  addrAllowed = sqlite3VdbeAddOp0(v, OP_Goto);
  sqlite3VdbeResolveLabel(v, addrDenied);
  sqlite3VdbeAddOp4(v, OP_Halt, codeFor(REASON_DENIED), OE_Abort, 0,
                    sqlite3MPrintf(pParse->db, RLS_PROTECTED, pTab->zName), P4_DYNAMIC);
  sqlite3VdbeJumpHere(v, addrAllowed);
}

/*** Compiling writes ***/

static void rlsForgetWrite(sqlite3 *db, void *pParse){
  (void)db;
  if( rls.pWriteParse==pParse ) rls.pWriteParse = 0;
}

/* Called with the table of INSERT, UPDATE and DELETE. Returns 1 after an error. */
static int rlsWrite(Parse *pParse, SrcItem *pItem, int op){
  int action = op==TK_INSERT ? RLS_INSERT : op==TK_UPDATE ? RLS_UPDATE : RLS_DELETE;
  Table *pTab = pItem->pSTab;
  RlsRows rows = {0, 0, 0, 0};
  devWrite(pParse, pItem, op);
  if( !rlsRestricts(pParse) ) return 0;
  rlsRule(pParse, pTab, action, rlsRuleOf(pTab, action), &rows);
  if( !IsView(pTab) && (op!=TK_INSERT || pParse->bReturning) ){
    rlsRule(pParse, pTab, RLS_READ, rlsRuleOf(pTab, RLS_READ), &rows);
  }
  if( pParse->nErr ) return 1;
  if( op!=TK_INSERT ){
    pItem->fg.isRuled = !IsView(pTab);
    pItem->fg.ruleAction = action;
  }
  if( rls.pWriteParse!=pParse ){      /* an upsert comes here twice */
    rls.pWriteParse = pParse;
    rls.pWriteTarget = sqlite3HashFind(&rls.targets, pTab->zName);
    sqlite3ParserAddCleanup(pParse, rlsForgetWrite, pParse);
    sqlite3MultiWrite(pParse);        /* a denial comes after the row was written */
    rlsCodeEvent(pParse, EVENT_BEGIN, pParse->bReturning && !IsView(pTab));
  }
  return 0;
}

/* Called after a row was inserted or updated, before foreign key actions and AFTER triggers. */
static void rlsCodeWritten(Parse *pParse){
  rlsCodeEvent(pParse, EVENT_WRITTEN, 0);
}

/* Called before BEFORE and INSTEAD OF triggers, with their registers. The preupdate hook may never see that row. */
static void rlsCodeProposed(Parse *pParse, Table *pTab, int op, int reg){
  if( rls.pWriteParse!=pParse || (op==TK_DELETE && !IsView(pTab)) ) return;
  /* The trigger must get the values that the rule has seen. */
  if( op==TK_INSERT && IsView(pTab) ) sqlite3TableAffinity(pParse->pVdbe, pTab, reg+pTab->nCol+2);
  rlsCodeEvent(pParse, op==TK_INSERT ? SQLITE_INSERT : op==TK_UPDATE ? SQLITE_UPDATE : SQLITE_DELETE, reg);
}

/* Called after the last row, before RETURNING delivers its first. */
static void rlsCodeEnd(Parse *pParse){
  if( rlsRestricts(pParse) && pParse->writeMask && rls.pWriteParse!=pParse ){
    sqlite3ErrorMsg(pParse, "restricted callers can only read and write rows");
    because(pParse, REASON_DENIED);
  }
  rlsCodeEvent(pParse, EVENT_END, 0);
}

/*** Tests of changed rows ***/

typedef struct RlsBinding {
  Walker w;
  RlsTarget *pTarget;
  RlsRows rows;
  int iCursor;                        /* Of the row whose generated column is being replaced */
} RlsBinding;

/* Replaces columns of the changed row with parameters. Like propagated constants, they keep affinity and collation. */
static int rlsBindColumn(Walker *pWalker, Expr *p){
  RlsBinding *pBinding = (RlsBinding*)pWalker;
  sqlite3 *db = pWalker->pParse->db;
  Table *pTab;
  Column *pCol;
  if( p->op!=TK_COLUMN || ExprHasProperty(p, EP_FixedCol) ) return WRC_Continue;
  if( p->iTable<0 ) p->iTable = pBinding->iCursor;
  if( p->iTable!=pBinding->rows.iOld && p->iTable!=pBinding->rows.iNew ) return WRC_Continue;
  pTab = p->y.pTab;
  pCol = p->iColumn<0 ? 0 : &pTab->aCol[p->iColumn];
  ExprClearProperty(p, EP_Leaf);
  ExprSetProperty(p, EP_FixedCol);
  if( pCol && (pCol->colFlags & COLFLAG_VIRTUAL) ){
    pBinding->iCursor = p->iTable;
    p->pLeft = sqlite3ExprDup(db, sqlite3ColumnExpr(pTab, pCol), 0);
    return WRC_Continue;              /* with the columns of that expression */
  }
  p->pLeft = sqlite3Expr(db, TK_VARIABLE, "?");
  if( p->pLeft ){
    int iValue = (p->iTable==pBinding->rows.iNew ? pTab->nCol+1 : 0) + p->iColumn+1;
    assert( iValue>=0 && iValue<pBinding->pTarget->nValue );
    pBinding->pTarget->aIsNeeded[iValue] = 1;
    p->pLeft->iColumn = iValue+1;
  }
  return WRC_Prune;
}

/* Whether the new row, as it is stored now, passes the read rule. */
static Expr *rlsStillReadable(Parse *pParse, Table *pTab, RlsRows *pRows){
  sqlite3 *db = pParse->db;
  sqlite3_str *pKey = sqlite3_str_new(db);
  const char *zRowid = SINCE_7( !HasRowid(pTab) ? 0 : )
      pTab->iPKey<0 ? sqlite3RowidAlias(pTab) : pTab->aCol[pTab->iPKey].zCnName;
  Index *pPk = HasRowid(pTab) ? 0 : sqlite3PrimaryKeyIndex(pTab);
  RlsScope scope;
  NameContext context;
  RlsOwner before;
  Expr *pExists;
  char *zKey;
  int i;
  for(i=0; i<(pPk ? pPk->nKeyCol : 1); i++){
    const char *zName = pPk ? pTab->aCol[pPk->aiColumn[i]].zCnName : zRowid ? zRowid : "";
    sqlite3_str_appendf(pKey, "%s\"%w\" = debros_row.\"%w\" COLLATE \"%w\"", i ? " AND " : "", zName, zName,
                        pPk ? pPk->azColl[i] : "BINARY");
  }
  zKey = sqlite3_str_finish(pKey);
  before = rlsBeginOwner(pParse);
  pExists = sqlite3PExpr(pParse, TK_EXISTS, 0, 0);
  sqlite3PExprAddSelect(pParse, pExists, rlsReadable(pParse, pTab, rlsParseRule(pParse, zKey)));
  sqlite3_free(zKey);
  if( pExists && sqlite3ExprDeferredDelete(pParse, pExists) ) pExists = 0;
  memset(&scope, 0, sizeof(scope));
  memset(&context, 0, sizeof(context));
  rlsAddToScope(&scope, pTab, "debros_row", pRows->iNew);
  context.pParse = pParse;
  context.pSrcList = &scope.list;
  if( pParse->nErr==0 ) sqlite3ResolveExprNames(&context, pExists);
  rlsEndOwner(pParse, before, pTab, RLS_READ);
  return pExists;
}

/* Generates the program of a test in place of `SELECT 1`. */
static void rlsCodeTest(Parse *pParse, RlsTest *pTest){
  RlsTarget *pTarget = pTest->pTarget;
  int test = (int)(pTest - pTarget->aTest);
  int action = rlsActionOf[test];
  int isOld = test==TEST_UPDATED_OLD || test==TEST_DELETED;
  Table *pTab = sqlite3LocateTable(pParse, 0, pTarget->zName, "main");
  Vdbe *v = sqlite3GetVdbe(pParse);
  Expr *apRule[2] = {0, 0};
  RlsBinding binding;
  int addrFails, i;
  if( pTab==0 || v==0 ) return;
  assert( test>=0 && test<RLS_TESTS );
  assert( pTarget->nValue==2*(pTab->nCol+1) );
  memset(&binding, 0, sizeof(binding));
  binding.rows.iOld = pParse->nTab++;
  binding.rows.iNew = pParse->nTab++;
  binding.rows.iRow = isOld ? binding.rows.iOld : binding.rows.iNew;
  if( isOld && !IsView(pTab) ) apRule[0] = rlsRule(pParse, pTab, RLS_READ, pTarget->azRule[RLS_READ], &binding.rows);
  if( test==TEST_RETURNED && pTarget->azRule[action] && !IsView(pTab) ){
    apRule[1] = rlsStillReadable(pParse, pTab, &binding.rows);
  }else{
    apRule[1] = rlsRule(pParse, pTab, action, pTarget->azRule[action], &binding.rows);
  }
  binding.pTarget = pTarget;
  binding.w.pParse = pParse;
  binding.w.xExprCallback = rlsBindColumn;
  binding.w.xSelectCallback = sqlite3SelectWalkNoop;
  pParse->nVar = pTarget->nValue;
  addrFails = sqlite3VdbeMakeLabel(pParse);
  for(i=0; i<2 && pParse->nErr==0; i++){
#ifdef DEBROS_RULE_PLANS
    apRule[i] = ruleForOneRow(pParse, apRule[i]);
#endif
    sqlite3WalkExpr(&binding.w, apRule[i]);
    if( apRule[i] && pParse->nErr==0 ) sqlite3ExprIfFalse(pParse, apRule[i], addrFails, SQLITE_JUMPIFNULL);
  }
  sqlite3VdbeSetNumCols(v, 1);
  sqlite3VdbeAddOp2(v, OP_Integer, 1, ++pParse->nMem);
  sqlite3VdbeAddOp2(v, OP_ResultRow, pParse->nMem, 1);
  sqlite3VdbeResolveLabel(v, addrFails);
}

/* Called with each SELECT before it is compiled. Returns 1 if there is nothing left to do. */
static int rlsTakeSelect(Parse *pParse, Select *p){
  if( pParse==rls.pRuleParse ){
    rls.pParsed = sqlite3SelectDup(pParse->db, p, 0);
    return 1;
  }
  /* No other statement has this flag. Extensions may compile theirs while a test runs. */
  if( rls.pTest==0 || !(pParse->prepFlags & SQLITE_PREPARE_DONT_LOG) || pParse->pVdbe ) return 0;
  rlsCodeTest(pParse, rls.pTest);
  return 1;
}

static void rlsDropTests(RlsTarget *pTarget){
  int i;
  for(i=0; i<RLS_TESTS; i++){
    sqlite3_finalize(pTarget->aTest[i].pStmt);
    sqlite3_free(pTarget->aTest[i].zError);
  }
  memset(pTarget->aTest, 0, sizeof(pTarget->aTest));
  sqlite3_free(pTarget->aIsNeeded);
  sqlite3_free(pTarget->aStorage);
  pTarget->aIsNeeded = 0;
  pTarget->aStorage = 0;
}

static int rlsCompileTests(RlsTarget *pTarget){
  Table *pTab = sqlite3FindTable(rls.db, pTarget->zName, "main");
  int i;
  assert( pTarget->aIsNeeded==0 && rls.pTest==0 );
  if( pTab==0 ) return SQLITE_ERROR;
  pTarget->nValue = 2*(pTab->nCol+1);
  pTarget->aIsNeeded = sqlite3MallocZero(pTarget->nValue);
  pTarget->aStorage = sqlite3MallocZero((pTab->nCol+1)*sizeof(int));
  if( pTarget->aIsNeeded==0 || pTarget->aStorage==0 ){
    rlsDropTests(pTarget);
    return SQLITE_NOMEM;
  }
  pTarget->isView = IsView(pTab);
  for(i=0; i<pTab->nCol; i++) pTarget->aStorage[i+1] = sqlite3TableColumnToStorage(pTab, i)+1;
  for(i=0; i<RLS_TESTS; i++){
    RlsTest *pTest = rls.pTest = &pTarget->aTest[i];
    int rc;
    pTest->pTarget = pTarget;
    rc = sqlite3_prepare_v3(rls.db, "SELECT 1", -1, SQLITE_PREPARE_DONT_LOG, &pTest->pStmt, 0);
    rls.pTest = 0;
#ifdef DEBROS_FAILURES
    pTest->isBroken = rls.db->errCode==REASON_RULE_BROKEN;
#endif
    if( rc==SQLITE_ERROR || rc==SQLITE_AUTH ) pTest->zError = sqlite3_mprintf("%s", sqlite3_errmsg(rls.db));
    else if( rc!=SQLITE_OK ){
      rlsDropTests(pTarget);
      return rc;
    }
  }
  return SQLITE_OK;
}

static int rlsDeny(const char *zFormat, const char *zArg){
  sqlite3_free(rls.zDenial);
  rls.zDenial = sqlite3_mprintf(zFormat, zArg);
  return rls.zDenial ? SQLITE_AUTH : SQLITE_NOMEM;
}

/* Returns SQLITE_AUTH, with rls.zDenial, if the row does not pass. */
static int rlsPass(int test, const RlsChange *pChange){
  static const char *const azDenial[RLS_TESTS] = {
    "the rules of %s do not allow this row",
    "the rules of %s do not allow this change",
    "the rules of %s do not allow this change",
    RLS_PROTECTED,
    "the rules of %s hide the row that RETURNING would show",
  };
  RlsTarget *pTarget = rls.pTarget;
  RlsTest *pTest = &pTarget->aTest[test];
  int i, rc = SQLITE_OK;
#ifdef DEBROS_FAILURES
  rls.denialCode = pTest->isBroken ? REASON_RULE_BROKEN : REASON_DENIED;
#endif
  assert( test>=0 && test<RLS_TESTS );
  assert( pChange->nValue==pTarget->nValue );
  assert( rls.pTest==0 );
  if( pTest->pStmt==0 ) return rlsDeny("%s", pTest->zError);
  for(i=0; i<pChange->nValue && rc==SQLITE_OK; i++){
    if( pChange->apValue[i] ) rc = sqlite3_bind_value(pTest->pStmt, i+1, pChange->apValue[i]);
  }
  rls.pTest = pTest;
  if( rc==SQLITE_OK ) rc = sqlite3_step(pTest->pStmt);
  rls.pTest = 0;
  sqlite3_reset(pTest->pStmt);
  sqlite3_clear_bindings(pTest->pStmt);
  if( rc==SQLITE_ROW ) return SQLITE_OK;
  /* The message of a rule's own error could quote a hidden row. */
  return rc==SQLITE_DONE || rc==SQLITE_ERROR ? rlsDeny(azDenial[test], pTarget->zName) : rc;
}

static int rlsNewTestOf(int op){
  return op==SQLITE_INSERT ? TEST_INSERTED : op==SQLITE_UPDATE ? TEST_UPDATED_NEW : -1;
}

static int rlsOldTestOf(int op){
  return op==SQLITE_DELETE ? TEST_DELETED : op==SQLITE_UPDATE ? TEST_UPDATED_OLD : -1;
}

/* Whether a test has the same result now as before the statement. */
static int rlsIsUnaffected(int test){
  return test<0 || (rls.pTarget->aTest[test].reads & rls.changed)==0;
}

static void rlsFreeChange(RlsChange *pChange){
  int i;
  for(i=0; pChange && i<pChange->nValue; i++) sqlite3_value_free(pChange->apValue[i]);
  sqlite3_free(pChange);
}

static void rlsShorten(RlsChanges *pList, int n){
  while( pList->n>n ) rlsFreeChange(pList->a[--pList->n]);
}

/* Appends a change without values. 0 if there is no memory. */
static RlsChange *rlsAppendChange(RlsChanges *pList, int op){
  int nValue = rls.pTarget->nValue;
  RlsChange *pChange;
  if( pList->n==pList->nAlloc ){
    RlsChange **a = sqlite3_realloc64(pList->a, (2*(i64)pList->n+8)*sizeof(*a));
    if( a==0 ) return 0;
    pList->a = a;
    pList->nAlloc = 2*pList->n+8;
  }
  pChange = sqlite3MallocZero(sizeof(*pChange) + nValue*sizeof(sqlite3_value*));
  if( pChange==0 ) return 0;
  pChange->op = op;
  pChange->nValue = nValue;
  return pList->a[pList->n++] = pChange;
}

static int rlsAppendCopy(RlsChanges *pList, const RlsChange *pChange){
  RlsChange *pCopy = rlsAppendChange(pList, pChange->op);
  int i;
  for(i=0; pCopy && i<pChange->nValue; i++){
    if( pChange->apValue[i] && (pCopy->apValue[i] = sqlite3_value_dup(pChange->apValue[i]))==0 ) return SQLITE_NOMEM;
  }
  return pCopy ? SQLITE_OK : SQLITE_NOMEM;
}

static int rlsIsSameChange(const RlsChange *a, const RlsChange *b){
  int i;
  assert( a->nValue==b->nValue );
  if( a->op!=b->op ) return 0;
  for(i=0; i<a->nValue; i++){
    sqlite3_value *x = a->apValue[i], *y = b->apValue[i];
    if( x && (sqlite3_value_type(x)!=sqlite3_value_type(y) || sqlite3MemCompare(x, y, 0)!=0) ) return 0;
  }
  return 1;
}

/* Leaves a row for debros_verify(), unless that has passed it after an earlier run. */
static int rlsNeedsEarlierState(const RlsChange *pChange){
  assert( rls.nSeen<=rls.nVerified && rls.nVerified<=rls.early.n );
  if( rls.nSeen<rls.nVerified ){
    if( rlsIsSameChange(rls.early.a[rls.nSeen], pChange) ){
      rls.nSeen++;
      return SQLITE_OK;
    }
    rls.nVerified = rls.nSeen;
    rlsShorten(&rls.early, rls.nSeen);
  }
  return rlsAppendCopy(&rls.early, pChange);
}

/* Tests the rows in a list, and empties it. */
static int rlsCheckChanges(RlsChanges *pList){
  int isProposed = pList==&rls.proposed;
  int i, rc = SQLITE_OK;
  for(i=0; i<pList->n && rc==SQLITE_OK; i++){
    RlsChange *pChange = pList->a[i];
    int oldTest = rlsOldTestOf(pChange->op), newTest = rlsNewTestOf(pChange->op);
    if( oldTest>=0 && (isProposed || rlsIsUnaffected(oldTest)) ) rc = rlsPass(oldTest, pChange);
    if( rc==SQLITE_OK && newTest>=0 ) rc = rlsPass(newTest, pChange);
    if( rc==SQLITE_OK && !(rlsIsUnaffected(oldTest) && rlsIsUnaffected(newTest)) ) rc = rlsNeedsEarlierState(pChange);
    if( rc==SQLITE_OK && newTest>=0 && rls.returns && !isProposed ) rc = rlsAppendCopy(&rls.returned, pChange);
  }
  rlsShorten(pList, 0);
  return rc;
}

/* Collects what the statement itself changes, including the rows that REPLACE removes. It may not run SQL. */
static void rlsChanged(void *p, sqlite3 *db, int op, const char *zDb, const char *zName, i64 iOld, i64 iNew){
  PreUpdate *pUpdate = db->pPreUpdate;
  int nRow = pUpdate->pTab->nCol+1;
  RlsChange *pChange;
  int i;
  if( rls.xPreUpdate ) rls.xPreUpdate(p, db, op, zDb, zName, iOld, iNew);
  rls.changed |= rlsBitOf(pUpdate->pTab);
  if( pUpdate->v!=rls.pRun || pUpdate->v->nFrame>0 ) return;
  /* Outside of triggers and foreign key actions, a statement changes only its target. */
  assert( sqlite3StrICmp(zName, rls.pTarget->zName)==0 && 2*nRow==rls.pTarget->nValue );
  assert( rls.proposed.n<=1 );
  if( rls.proposed.n>0 && rls.proposed.a[0]->op==op ) rlsShorten(&rls.proposed, 0);
  pChange = rlsAppendChange(&rls.unchecked, op);
  for(i=op==SQLITE_INSERT ? nRow : 0; pChange && i<(op==SQLITE_DELETE ? nRow : 2*nRow); i++){
    sqlite3_value *pValue = 0;
    Mem rowid;
    if( !rls.pTarget->aIsNeeded[i] ) continue;
    if( i%nRow==0 ){
      sqlite3VdbeMemInit(pValue = &rowid, db, MEM_Null);
      sqlite3VdbeMemSetInt64(pValue, i==0 ? iOld : iNew);
    }else if( (i<nRow ? sqlite3_preupdate_old : sqlite3_preupdate_new)(db, i%nRow-1, &pValue)!=SQLITE_OK ){
      pValue = 0;
    }
    if( (pChange->apValue[i] = sqlite3_value_dup(pValue))==0 ) pChange = 0;
  }
  if( pChange==0 ) sqlite3OomFault(db);     /* ends the statement */
}

/* A row that is skipped, by OR IGNORE for example, must pass its rule all the same if its triggers have changed something. */
static int rlsCheckAll(void){
  int rc = rlsCheckChanges(&rls.unchecked);
  if( rc==SQLITE_OK && rls.db->nTotalChange!=rls.nTotalBefore ) rc = rlsCheckChanges(&rls.proposed);
  rlsShorten(&rls.proposed, 0);
  return rc;
}

/* A row of a view is tested at once. */
static int rlsPropose(Mem *aReg, int op){
  RlsTarget *pTarget = rls.pTarget;
  int nRow = pTarget->nValue/2;
  int i, rc = rlsCheckAll();
  RlsChange *pChange;
  if( rc!=SQLITE_OK ) return rc;
  pChange = rlsAppendChange(&rls.proposed, op);
  for(i=op==SQLITE_INSERT ? nRow : 0; pChange && i<(op==SQLITE_DELETE ? nRow : 2*nRow); i++){
    Mem *pValue = &aReg[i/nRow*nRow + pTarget->aStorage[i%nRow]];
    if( pTarget->aIsNeeded[i] && (pChange->apValue[i] = sqlite3_value_dup(pValue))==0 ) pChange = 0;
  }
  rls.nTotalBefore = rls.db->nTotalChange;
  return pChange==0 ? SQLITE_NOMEM : pTarget->isView ? rlsCheckChanges(&rls.proposed) : SQLITE_OK;
}

static int rlsBegin(Vdbe *v, RlsTarget *pTarget, int returns){
  assert( v->db==rls.db && rls.pRun==0 );
  if( rls.db->xPreUpdateCallback!=rlsChanged ){
    rls.xPreUpdate = rls.db->xPreUpdateCallback;
    rls.db->xPreUpdateCallback = rlsChanged;
  }
  rlsShorten(&rls.unchecked, 0);
  rlsShorten(&rls.returned, 0);
  rlsShorten(&rls.proposed, 0);
  memcpy(rls.aCounter, debros_counters(rls.db), sizeof(rls.aCounter));
  if( rls.pTarget!=pTarget ) rls.nVerified = 0;
  rlsShorten(&rls.early, rls.nVerified);
  rls.pRun = v;
  rls.pTarget = pTarget;
  rls.returns = returns;
  rls.changed = 0;
  rls.nSeen = rls.wantsRerun = 0;
  return pTarget->aIsNeeded ? SQLITE_OK : rlsCompileTests(pTarget);
}

/* A row that may yet be denied must not open any other to the caller, so the statement is rolled back for the test. */
static int rlsBarrier(void){
  int rc = rlsCheckAll();
  if( rc!=SQLITE_OK || rls.early.n==rls.nVerified ) return rc;
  rls.wantsRerun = 1;
#ifdef DEBROS_FAILURES
  rls.denialCode = REASON_DENIED;
#endif
  return rlsDeny("the rules of %s depend on what this statement writes: write fewer rows at a time", rls.pTarget->zName);
}

static void rlsReport(sqlite3_context *pCtx, int nArg, sqlite3_value **apArg){
  int event = sqlite3_value_int(apArg[0]);
  int arg = sqlite3_value_int(apArg[1]);
  int i, rc;
  (void)nArg;
  assert( nArg==2 );
  assert( event==EVENT_BEGIN || pCtx->pVdbe==rls.pRun );
  if( event==EVENT_BEGIN ) rc = rlsBegin(pCtx->pVdbe, sqlite3_user_data(pCtx), arg);
  else if( event==EVENT_WRITTEN ) rc = rlsCheckChanges(&rls.unchecked);
  else if( event==EVENT_BARRIER || event==EVENT_END ) rc = rlsBarrier();
  else rc = rlsPropose(&pCtx->pVdbe->aMem[arg], event);
  for(i=0; event==EVENT_END && i<rls.returned.n && rc==SQLITE_OK; i++) rc = rlsPass(TEST_RETURNED, rls.returned.a[i]);
  if( rc==SQLITE_AUTH ) sqlite3_result_error(pCtx, rls.zDenial, -1);
  else if( rc==SQLITE_NOMEM ) sqlite3_result_error_nomem(pCtx);
  else if( rc!=SQLITE_OK ) sqlite3_result_error_code(pCtx, rc);
#ifdef DEBROS_FAILURES
  if( rc==SQLITE_AUTH ) sqlite3_result_error_code(pCtx, rls.denialCode);
#endif
}

/* FAIL would keep rows that were not verified, and ROLLBACK would undo what is not the statement's own. */
static void rlsHalt(Vdbe *p){
  if( p!=rls.pRun ) return;
  /* No statement succeeds with a row that has not passed its tests. */
  assert( p->rc!=SQLITE_OK || (rls.unchecked.n==0 && rls.proposed.n==0 && rls.early.n==rls.nVerified) );
  p->errorAction = OE_Abort;
  rls.pRun = 0;
}

/*
** Call this when a statement has failed, and so was rolled back. Tests the rows that need the state before it. Returns
** SQLITE_OK if its error stands, SQLITE_ROW if it has to run again, SQLITE_AUTH if debros_denial() is its error, and
** otherwise the error of a test.
*/
int debros_verify(void){
  int i, rc = SQLITE_OK;
  assert( rls.pRun==0 && rls.nVerified<=rls.early.n );
  for(i=rls.nVerified; i<rls.early.n && rc==SQLITE_OK; i++){
    RlsChange *pChange = rls.early.a[i];
    int oldTest = rlsOldTestOf(pChange->op), newTest = rlsNewTestOf(pChange->op);
    if( oldTest>=0 ) rc = rlsPass(oldTest, pChange);
    if( rc==SQLITE_OK && newTest>=0 ) rc = rlsPass(newTest, pChange);
  }
  if( rc!=SQLITE_OK || !rls.wantsRerun || ++rls.nRerun>RLS_RERUNS_MAX ) return rc;
  rls.nVerified = rls.early.n;
  rls.wantsRerun = 0;
  debros_set_counters(rls.db, rls.aCounter);
  return SQLITE_ROW;
}

const char *debros_denial(void){
  return rls.zDenial;
}

/* Call this before the first run of each statement. */
void debros_new_statement(void){
  rlsShorten(&rls.unchecked, 0);
  rlsShorten(&rls.returned, 0);
  rlsShorten(&rls.proposed, 0);
  rlsShorten(&rls.early, 0);
  rls.nVerified = rls.nRerun = rls.wantsRerun = 0;
}

/*** The connection ***/

static int rlsIsAllowedFunction(const char *zName){
  FuncDef *pFunc = sqlite3FunctionSearch(SQLITE_FUNC_HASH(sqlite3UpperToLower[(u8)zName[0]], sqlite3Strlen30(zName)), zName);
  /* Other functions of extensions, such as rtreecheck(), read tables by themselves. */
  return pFunc || sqlite3_stricmp(zName, "caller")==0 || sqlite3_stricmp(zName, "claim")==0
      || sqlite3_stricmp(zName, "match")==0 || sqlite3_strnicmp(zName, "geopoly_", 8)==0;
}

static int rlsAuthorize(void *p, int action, const char *a, const char *b, const char *zDb, const char *zBy){
  Parse *pParse = rls.db->pParse;
  int isCaller = pParse && rlsRestricts(pParse);
  (void)p; (void)zDb; (void)zBy;
  switch( action ){
    case SQLITE_SELECT:
    case SQLITE_RECURSIVE:
    case SQLITE_TRANSACTION:
    case SQLITE_SAVEPOINT:
      return SQLITE_OK;
    case SQLITE_READ:
      return a && sqlite3_strnicmp(a, "pragma_", 7)==0 && sqlite3FindTable(rls.db, a, 0)==0 ? SQLITE_DENY : SQLITE_OK;
    case SQLITE_FUNCTION:
      if( sqlite3_stricmp(b, "fts3_tokenizer")==0 ) return SQLITE_DENY;
      return isCaller && !rlsIsAllowedFunction(b) ? SQLITE_DENY : SQLITE_OK;
    case SQLITE_INSERT:
    case SQLITE_UPDATE:
    case SQLITE_DELETE:               /* the rules were read when the connection opened, so no trigger may change them */
      isCaller = pParse && rlsRestricts(sqlite3ParseToplevel(pParse));
      return isCaller && sqlite3_strnicmp(a, "debros_", 7)==0 ? SQLITE_DENY : SQLITE_OK;
    default:
      return isCaller ? SQLITE_DENY : SQLITE_OK;
  }
}

/* Restricts the statements of a connection from now on, at first without any rule. Call it with 0 before that closes. */
void debros_restrict(sqlite3 *db){
  HashElem *p;
  int i;
  assert( db==0 || rls.db==0 );
  assert( rls.pTest==0 && rls.pWriteParse==0 );
  debros_new_statement();
  for(p=sqliteHashFirst(&rls.targets); p; p=sqliteHashNext(p)){
    RlsTarget *pTarget = sqliteHashData(p);
    rlsDropTests(pTarget);
    for(i=0; i<RLS_ACTIONS; i++) sqlite3_free(pTarget->azRule[i]);
    sqlite3_free(pTarget->zName);
    sqlite3_free(pTarget);
  }
  sqlite3HashClear(&rls.targets);
  rls.db = db;
  rls.pRun = 0;
  rls.pTarget = 0;
  rls.xPreUpdate = 0;
  if( db==0 ) return;
  /*
  ** A Bloom filter evaluates terms while it is built, and before the guard of an outer loop. A skip-scan evaluates its keys
  ** only once it has found a row. The EXISTS of a view's rule must not become the loop around a full-text search.
  */
  db->dbOptFlags |= SQLITE_BloomFilter|SQLITE_SkipScan|SQLITE_ExistsToJoin;
  rls.xPreUpdate = db->xPreUpdateCallback;
  db->xPreUpdateCallback = rlsChanged;      /* also keeps DELETE from dropping all rows at once */
  sqlite3_set_authorizer(db, rlsAuthorize, 0);
}

/* Returns SQLITE_OK or SQLITE_NOMEM. */
int debros_add_rule(const char *zTable, int action, const char *zRule){
  RlsTarget *pTarget = sqlite3HashFind(&rls.targets, zTable);
  assert( rls.db!=0 && action>=0 && action<RLS_ACTIONS );
  if( pTarget==0 ){
    pTarget = sqlite3MallocZero(sizeof(*pTarget));
    if( pTarget==0 || (pTarget->zName = sqlite3_mprintf("%s", zTable))==0 ) return SQLITE_NOMEM;
    pTarget->report.nArg = 2;
    pTarget->report.funcFlags = SQLITE_UTF8;
    pTarget->report.pUserData = pTarget;
    pTarget->report.xSFunc = rlsReport;
    pTarget->report.zName = "debros_report";
    if( sqlite3HashInsert(&rls.targets, pTarget->zName, pTarget) ) return SQLITE_NOMEM;
  }
  if( pTarget->azRule[action]==0 ) pTarget->azRule[action] = sqlite3_mprintf("%s", zRule);
  return pTarget->azRule[action] ? SQLITE_OK : SQLITE_NOMEM;
}

/* While this is 1, the statements of the restricted connection are those of debros itself. */
void debros_trust(int isTrusting){
  rls.nTrust = isTrusting;
}

/*** Checking a rule, and pinning its names ***/

/* The parser keeps the result in the expression for a name, until that is resolved. */
static int rlsMarkName(Parse *pParse, const char *zToken){
  return rls.zPinned && pParse==rls.pRuleParse ? (int)(zToken - pParse->zTail) - (int)strlen(RLS_BEFORE_RULE) + 1 : 0;
}

/* nLevel: how many subqueries lie between the name and its table. */
static void rlsNameBound(int iMark, int isBare, int nLevel, NameContext *pContext, SrcItem *pItem){
  const char *zName = pItem->zAlias ? pItem->zAlias : pItem->zName;
  if( rls.zPinned==0 || iMark<1 || iMark>sqlite3Strlen30(rls.zPinned) ) return;
  sqlite3_str_appendf(rls.pBindings, "%d%s", nLevel, zName ? "," : "?");
  /* Outside of subqueries, whose contexts come before the two of rlsResolve(), a name has only one table to bind to. */
  if( !isBare || zName==0 || (pContext->pNext && pContext->pNext->pNext==0) ) return;
  if( rls.azQualifier[iMark-1]==0 ) rls.azQualifier[iMark-1] = sqlite3_mprintf("\"%w\".", zName);
}

static int rlsNoteNaturalJoins(Walker *pWalker, Select *p){
  int i;
  (void)pWalker;
  if( p->selFlags & SF_View ) return WRC_Prune;
  for(i=0; i<p->pSrc->nSrc; i++){
    SrcItem *pItem = &p->pSrc->a[i];
    if( pItem->fg.jointype & JT_NATURAL ){
      sqlite3_str_appendf(rls.pBindings, "n%d?", pItem->fg.isUsing ? pItem->u3.pUsing->nId : 0);
    }
  }
  return WRC_Continue;
}

/*
** Compiles a rule. Returns "-" and why it is wrong, or "+", how its names bind, a space, and its text with a table in front
** of each bare column name in a subquery, so that no schema change can bind the name to another table. The bindings contain
** a "?" if that is not possible for all of them. 0: out of memory. Valid until the next call.
*/
const char *debros_pin_rule(sqlite3 *db, const char *zTable, int action, const char *zRule){
  static char *zResult;
  int i, nRule = sqlite3Strlen30(zRule);
  sqlite3_str *pText = sqlite3_str_new(0);
  RlsRows rows = {0, 1, 2, 0};
  Table *pTab = 0;
  Parse s;
  assert( action>=0 && action<RLS_ACTIONS && rls.zPinned==0 );
  sqlite3_free(zResult);
  zResult = 0;
#ifdef DEBROS_DETERMINISM
  nestingBegin(db);
  sqliteViewResetAll(db, 0);          /* whether the rule is too deep must not depend on the views that are resolved */
#endif
  rls.azQualifier = sqlite3MallocZero((nRule+1)*sizeof(char*));
  if( rls.azQualifier==0 ) sqlite3OomFault(db);
  rls.pBindings = sqlite3_str_new(0);
  sqlite3ParseObjectInit(&s, db);
  s.nTab = 3;
  if( s.nErr==0 && sqlite3ReadSchema(&s)==SQLITE_OK ) pTab = topicFindTable(&s, zTable, action);
  if( pTab==0 || rlsWhyClosed(pTab) || (IsView(pTab) && sqlite3ViewGetColumnNames(&s, pTab)) ){
    if( s.nErr==0 ) sqlite3ErrorMsg(&s, pTab ? rlsWhyClosed(pTab) : "there is no table %s", zTable);
  }else{
    Walker w;
    Expr *pRule;
    rls.zPinned = zRule;
    pRule = rlsRule(&s, pTab, action, zRule, &rows);
    rls.zPinned = 0;
    memset(&w, 0, sizeof(w));
    w.xExprCallback = sqlite3ExprWalkNoop;
    w.xSelectCallback = rlsNoteNaturalJoins;
    sqlite3WalkExpr(&w, pRule);
    if( pRule && IsView(pTab) && action==RLS_READ ){    /* the view is compiled as strictly as its rule */
      RlsOwner before = rlsBeginOwner(&s);
      Select *pView = rlsParse(&s, sqlite3_mprintf("SELECT * FROM \"%w\"", pTab->zName));
      if( pView ) sqlite3SelectPrep(&s, pView, 0);
      sqlite3SelectDelete(db, pView);
      rlsEndOwner(&s, before, pTab, action);
    }
    /* Some errors are only found when code is generated. */
    if( s.nErr==0 && pRule && sqlite3GetVdbe(&s) ) sqlite3ExprIfFalse(&s, pRule, sqlite3VdbeMakeLabel(&s), SQLITE_JUMPIFNULL);
  }
  if( s.nErr==0 ) sqlite3_str_appendf(pText, "+%s ", sqlite3_str_value(rls.pBindings));
  else if( sqlite3_strglob("the rule for *", s.zErrMsg)==0 ) sqlite3_str_appendf(pText, "-%s", s.zErrMsg);
  else sqlite3_str_appendf(pText, "-the rule for %s on %s is wrong: %s", rlsActions[action], zTable, s.zErrMsg);
  for(i=0; rls.azQualifier && i<nRule; i++){
    if( s.nErr==0 ) sqlite3_str_appendf(pText, "%s%.1s", rls.azQualifier[i], &zRule[i]);
    sqlite3_free(rls.azQualifier[i]);
  }
  sqlite3_free(rls.azQualifier);
  if( sqlite3_str_errcode(rls.pBindings) ) sqlite3OomFault(db);
  sqlite3_free(sqlite3_str_finish(rls.pBindings));
  sqlite3DbFree(db, s.zErrMsg);
  if( s.pVdbe ) sqlite3VdbeFinalize(s.pVdbe);
  sqlite3ParseObjectReset(&s);
  zResult = sqlite3_str_finish(pText);
#ifdef DEBROS_DETERMINISM
  if( nesting.isExceeded ){
    sqlite3OomClear(db);
    sqlite3_free(zResult);
    zResult = sqlite3_mprintf("-the rule for %s on %s is wrong: " TOO_DEEP, rlsActions[action], zTable);
  }
#endif
  return sqlite3ApiExit(db, SQLITE_OK)==SQLITE_OK ? zResult : 0;
}
