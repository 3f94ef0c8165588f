/*
** debros_rule_scans(table, action, rule) asks the planner which tables a rule scans. It returns a JSON array with one
** element for each scan: the table's name, followed by the compared columns that no index begins with.
*/

static void scansAppendName(const char *zName){
  jsonAppendSeparator(pScans);
  jsonAppendString(pScans, zName, sqlite3Strlen30(zName));
}

static void scansAppendColumns(const WhereClause *pWC, const SrcItem *pItem){
  int i;
  for(i=0; i<pWC->nTerm; i++){
    const WhereTerm *pTerm = &pWC->a[i];
    const Index *pIdx = pItem->pSTab->pIndex;
    if( pTerm->wtFlags & TERM_ORINFO ) scansAppendColumns(&pTerm->u.pOrInfo->wc, pItem);
    else if( pTerm->wtFlags & TERM_ANDINFO ) scansAppendColumns(&pTerm->u.pAndInfo->wc, pItem);
    else if( pTerm->leftCursor==pItem->iCursor && (pTerm->eOperator & (WO_EQ|WO_IN|WO_IS|WO_ISNULL)) ){
      int iCol = pTerm->u.x.leftColumn;
      while( pIdx && (pIdx->aiColumn[0]!=iCol || pIdx->pPartIdxWhere) ) pIdx = pIdx->pNext;
      if( pIdx==0 && iCol>=0 && !hintIsUnselective(pTerm, 1) ) scansAppendName(pItem->pSTab->aCol[iCol].zCnName);
    }
  }
}

/* Called for each loop that is compiled. */
static void scansNote(WhereInfo *pWInfo, SrcItem *pItem, WhereLoop *pLoop){
  int i;
  if( pScans==0 || pWInfo->gate==GATE_WHOLE || pWInfo->sWC.nTerm==0 || pItem->pSTab->tnum==0 ) return;
  /* A virtual table compiles statements of its own, but only on a connection that has not used it yet. */
  SINCE_7( if( pWInfo->pParse->pOuterParse ) return; )
  for(i=0; i<pLoop->nLTerm && !(pLoop->wsFlags & WHERE_AUTO_INDEX); i++){
    if( pLoop->aLTerm[i]->truthProb!=HINT_UNSELECTIVE ) return;
  }
  if( (pLoop->wsFlags & WHERE_INDEXED) && pLoop->u.btree.pIndex->pPartIdxWhere ) return;
  jsonAppendSeparator(pScans);
  jsonAppendChar(pScans, '[');
  scansAppendName(pItem->pSTab->zName);
  scansAppendColumns(&pWInfo->sWC, pItem);
  jsonAppendChar(pScans, ']');
}

/* Compiles the search for all rows that pass a read rule. */
static void scansCodeList(Parse *pParse, Table *pTab, const char *zRule){
  Select *p = rlsParse(pParse, sqlite3_mprintf("SELECT 1 FROM \"%w\"", pTab->zName));
  SelectDest dest;
  if( p==0 ) return;
  p->pWhere = rlsParseRule(pParse, zRule);
  sqlite3SelectPrep(pParse, p, 0);
  if( pParse->nErr==0 && ruleReads(p->pWhere, p->pSrc->a[0].iCursor) ){
    Expr *pRule = p->pWhere;
    if( !IsView(pTab) && !ruleIsVolatile(pRule) ){
      p->pWhere = hintOf(pParse, pRule, p->pSrc->a, GATE_NONE);
      sqlite3ExprDelete(pParse->db, pRule);
    }
    sqlite3SelectDestInit(&dest, SRT_Discard, 0);
    sqlite3Select(pParse, p, &dest);
  }
  sqlite3SelectDelete(pParse->db, p);
}

/* An invalid rule has no scans. */
static void scansFunc(sqlite3_context *pCtx, int nArg, sqlite3_value **apArg){
  sqlite3 *db = sqlite3_context_db_handle(pCtx);
  const char *zTable = (const char*)sqlite3_value_text(apArg[0]);
  const char *zRule = (const char*)sqlite3_value_text(apArg[2]);
  Table *pTab;
  u64 optFlags = db->dbOptFlags;
  RlsRows rows = {0, 1, 2, 0};
  JsonString scans;
  Expr *pRule;
  int action = 0;
  Parse s;
  (void)nArg;
  /* The answer reveals the indexes of closed tables, and must not be stored: a later build may plan differently. */
  if( db==rls.db || db->nVdbeWrite>0 || pScans ){
    sqlite3_result_error(pCtx, "debros_rule_scans() is only for queries of unrestricted callers", -1);
    return;
  }
  while( action<RLS_ACTIONS && sqlite3_stricmp(rlsActions[action], (const char*)sqlite3_value_text(apArg[1])) ) action++;
  if( zTable==0 || zRule==0 || action==RLS_ACTIONS ) return;
  jsonStringInit(pScans = &scans, pCtx);
  jsonAppendChar(pScans, '[');
  db->dbOptFlags |= SQLITE_BloomFilter|SQLITE_SkipScan|SQLITE_ExistsToJoin;   /* as in debros_restrict() */
  sqlite3ParseObjectInit(&s, db);
  s.nTab = 3;
  pTab = topicFindTable(&s, zTable, action);
  /* A virtual table has no rule, and no columns until this connection has used it. */
  SINCE_7( if( pTab && rlsWhyClosed(pTab) ) pTab = 0; )
  pRule = pTab ? ruleForOneRow(&s, rlsRule(&s, pTab, action, zRule, &rows)) : 0;
  if( pRule && action==RLS_READ ) scansCodeList(&s, pTab, zRule);
  if( pRule && s.nErr==0 && sqlite3GetVdbe(&s) ) sqlite3ExprIfFalse(&s, pRule, sqlite3VdbeMakeLabel(&s), 0);
  sqlite3DbFree(db, s.zErrMsg);
  if( s.pVdbe ) sqlite3VdbeFinalize(s.pVdbe);
  sqlite3ParseObjectReset(&s);
  db->dbOptFlags = optFlags;
  assert( pScans==&scans );
  jsonAppendChar(pScans, ']');
  pScans = 0;
  jsonReturnString(&scans, 0, 0);
}

static void scansRegister(void){
  static FuncDef aFunc[] = { SFUNCTION(debros_rule_scans, 3, 0, 0, scansFunc) };
  sqlite3InsertBuiltinFuncs(aFunc, ArraySize(aFunc));
}
