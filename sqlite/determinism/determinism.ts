/**
 * Changes that keep a connection's history out of results, and a statement from stopping a replica. See determinism.h,
 * and docs/internals/decisions/determinism.md for the list of all state. These changes follow all others.
 */
import { after, before, type Change, start } from '../changes.ts'
import { LONG_LOOPS } from '../meter/meter.ts'

const GUARDS: readonly Change[] = [
  // A partial index counts as covering the columns that its WHERE fixes, but the loop for an operand of OR does not
  // substitute their values. Such a loop always positions the table's cursor too, so the guard can read them there.
  [
    '          }else if( pLoop->wsFlags & (WHERE_IDX_ONLY|WHERE_EXPRIDX) ){',
    `          }else if( (pLoop->wsFlags & WHERE_IDX_ONLY) && (pWInfo->wctrlFlags & WHERE_OR_SUBCLAUSE) ){
          }else if( pLoop->wsFlags & (WHERE_IDX_ONLY|WHERE_EXPRIDX) ){`,
  ],
  // Other loops do substitute them, and SQLite goes on doing so after the loop. But by then the cursor may be on another
  // row, such as one that REPLACE removes, or belong to another copy of a rule's subquery.
  before(
    '      if( pIdx->bHasExpr ){\n        IndexedExpr *p = pParse->pIdxEpr;',
    `for(IndexedExpr *p=pParse->pIdxPartExpr; p; p=p->pIENext){
      if( p->iDataCur==pLevel->iTabCur && p->iIdxCur==pLevel->iIdxCur ) p->iDataCur = -1;
    }`,
  ),
]

const COMPILING: readonly Change[] = [
  // After id:1 to id:4, SQLite numbers duplicate column names at random, to avoid quadratic work. One counter for the
  // whole list does that too, because it passes each name at most once.
  start('sqlite3ColumnsFromExprList', 'u32 lastSuffix = 4;'),
  before(
    '      zName = sqlite3MPrintf(db, "%.*z:%u", nName, zName, ++cnt);',
    'if( cnt>3 ) cnt = lastSuffix++;',
  ),
  ['      if( cnt>3 ){\n        sqlite3_randomness(sizeof(cnt), &cnt);\n      }\n', ''],
  // RETURNING is a trigger that attaches to the first table whose triggers are looked up. Before that, a rule or a filter
  // may connect a virtual table, which compiles writes to its shadow tables.
  [
    '    }else if( pTrig->op==TK_RETURNING ){',
    '    }else if( pTrig->op==TK_RETURNING && pParse->bReturning ){',
  ],
  after('typedef struct With With;', 'static void setRowEstimate(Parse*, Table*, LogEst);'),
  ...['pItem->fg.viaCoroutine', 'if( onceAddr )'].map(
    (next): Change => [
      `pItem->pSTab->nRowLogEst = pSub->nSelectRow;\n      ${next}`,
      `setRowEstimate(pParse, pItem->pSTab, pSub->nSelectRow);\n${next}`,
    ],
  ),
  // The results of EXPLAIN can be part of a deduplication record.
  ['sqlite3_str_appendf(&x, "vtab:%p", pVtab);', '(void)pVtab; sqlite3_str_appendall(&x, "vtab");'],
]

/** A transaction's draft captures no changes, but its commit may. Both must write the same pages, in the same way. */
const CHANGE_HOOK: readonly Change[] = [
  [
    '   && db->xPreUpdateCallback==0\n#endif\n  ){',
    '   && mayTruncate(db)\n#endif\n  ){\n    reportTruncation(pParse, pTab, iDb);',
  ],
  after(
    'typedef struct With With;',
    'static int mayTruncate(sqlite3*);\nstatic void reportTruncation(Parse*, Table*, int iDb);',
  ),
  after('struct sqlite3 {', 'u8 listsWithoutColumns;'),
  after('      initNCol = sqliteHashCount(pHash);', 'if( db->listsWithoutColumns ) initNCol = 0;'),
  // Statistics are never captured.
  ['      }else if( db->xPreUpdateCallback ){', '      }else if( 0 ){'],
  ['  if( db->xPreUpdateCallback ){\n    pStat1 =', '  if( 0 ){\n    pStat1 ='],
]

/** Faults of SQLite 3.54.1 itself. Remove each when a new version has fixed it. */
const UPSTREAM: readonly Change[] = [
  // The scan for `(NULL, 2) IN …` starts at the end of a descending index, but moved forward. So NOT IN was true, not NULL.
  [
    'sqlite3VdbeAddOp2(v, OP_Next, iTab, addrTop+1);',
    'sqlite3VdbeAddOp2(v, eType==IN_INDEX_INDEX_DESC ? OP_Prev : OP_Next, iTab, addrTop+1);',
  ],
  // A view kept the affinities of its columns when DROP TABLE had reset those. Too many of them overran the registers.
  after(
    '      pTable->aCol = 0;\n      pTable->nCol = 0;',
    'if( IsView(pTable) ){ sqlite3DbFree(db, pTable->zColAff); pTable->zColAff = 0; }',
  ),
]

/** Corrections to meter.ts, for what happens after the meter is spent. */
const SPENT_METER: readonly Change[] = [
  // The parser must not get another token: its actions expect that there was no error before.
  [
    'sqlite3OomFault(db);\n    mxSqlLen -= n;',
    '{ sqlite3OomFault(db); pParse->nErr++; break; }\n    mxSqlLen -= n;',
  ],
  // SQLite's own formats must be read to their end, because %z frees its argument. Those of printf() have no such thing.
  ['return;\n    }\n    switch( xtype ){', 'if( bArgList ) return;\n    }\n    switch( xtype ){'],
]

const bypass = (db: string, condition = '1'): string => `if( ${condition} ) ${db}->bypassesCaches = 1;`
/**
 * Views keep their columns, and virtual tables stay connected, with their statements and R*Tree's row estimate. A
 * constructor knows its own changes.
 */
const SCHEMA_CHANGE = bypass(
  'pParse->db',
  '(pParse->db->hasViewCaches || pParse->db->hasVtabCaches) && pParse->db->pVtabCtx==0',
)

/** Where `debros_bypasses_caches` becomes true. Also see `nestingCheck`. */
const BYPASSES: readonly Change[] = [
  after(
    'struct sqlite3 {',
    'u8 bypassesCaches, hasViewCaches, hasVtabCaches;\n#define IN_EXTENSION(db) ((db)->nVdbeExec || (db)->pVtabCtx || sqlite3VtabInSync(db))',
  ),
  after('      pTab->u.vtab.p = pVTable;', 'if( !(pTab->tabFlags & TF_Eponymous) ) db->hasVtabCaches = 1;'),
  // Called with the table of each INSERT, UPDATE and DELETE, including those of triggers and foreign keys.
  start(
    'sqlite3IsReadOnly',
    `${bypass('pParse->db', '(pTab->tabFlags & TF_Shadow) && !IN_EXTENSION(pParse->db)')}
    ${bypass('pParse->db', '!pParse->nested && sqlite3_strnicmp(pTab->zName, "sqlite_stat", 11)==0')}`,
  ),
  // A trigger on a shadow table runs in the middle of its virtual table's work, so it must not enter that table again.
  // SQLite only sees to that for the statements that a virtual table keeps.
  after(
    '  sSubParse.prepFlags = pParse->prepFlags;',
    `if( pTab->tabFlags & TF_Shadow ){
      db->bypassesCaches = 1;
      if( IN_EXTENSION(db) ) sSubParse.prepFlags |= SQLITE_PREPARE_NO_VTAB;
    }`,
  ),
  // A view in the place of a shadow table makes a virtual table cache the rows of ordinary tables.
  after(
    '  }else{\n    assert( HasRowid(p) || p->iPKey<0 );',
    bypass('db', '!IsOrdinaryTable(p) && IN_EXTENSION(db) && sqlite3ShadowTableName(db, p->zName)'),
  ),
  start('sqlite3ChangeCookie', SCHEMA_CHANGE),
  start('sqlite3Analyze', SCHEMA_CHANGE),
  // The planner avoids an index from the time that it has missed the index's collation.
  before('      pIdx->bNoQuery = 1;', bypass('pParse->db')),
  // These commands write the cached version number of the settings, and keep some of the old settings.
  start('sqlite3Fts5StorageConfigValue', bypass('p->pConfig->db', 'p->pConfig->db->pVtabCtx==0')),
  // MATCH '*reads'.
  start('sqlite3Fts5IndexReads', bypass('p->pConfig->db')),
]

/**
 * The first statement that needs them resolves a view's columns, builds a foreign key's action, or connects a virtual table.
 * The result is kept, so it must not depend on that statement, and must leave no trace in it. That includes the
 * connection's settings: a rule rejects double-quoted strings, and resolving a view suspends the authorizer.
 */
const FIRST_USE: readonly Change[] = [
  after('  Table *pTriggerTab;  /* Table triggers are being coded for */', 'Table *pOuterTriggerTab;'),
  after('typedef struct With With;', 'static int resolveViewApart(Parse*, Table*);'),
  before(
    '  return viewGetColumnNames(pParse, pTable);',
    'if( IsView(pTable) ) return resolveViewApart(pParse, pTable);',
  ),
  // A view that does use the trigger's row works there, but its columns must not be kept.
  before(
    '  assert( pFJMatch==0 || cnt>0 );',
    `if( cnt==0 && pParse->pOuterTriggerTab ){
      db->bypassesCaches = 1;
      SWAP(Table*, pParse->pTriggerTab, pParse->pOuterTriggerTab);
      const int rc = lookupName(pParse, zDb, zTab, pRight, pTopNC, pExpr);
      SWAP(Table*, pParse->pTriggerTab, pParse->pOuterTriggerTab);
      return rc;
    }`,
  ),
  // Otherwise a view with an unknown collation would fail only the first time.
  after(
    '  pTable->pSchema->schemaFlags |= DB_UnresetViews;',
    'if( pParse->nErr ) sqlite3DeleteColumnNames(db, pTable);',
  ),
  // The action authorizes its functions whenever it is compiled.
  [
    'pDflt = sqlite3ColumnExprAuth(pFKey->pFrom, pCol, pParse);',
    'pDflt = sqlite3ColumnExpr(pFKey->pFrom, pCol);',
  ],
  // The numbers of subqueries appear in plans and error messages.
  before(
    '      pSelect = sqlite3SelectNew(pParse,\n          sqlite3ExprListAppend(pParse, 0, pRaise),',
    'const int nSelect = pParse->nSelect;\npParse->nSelect = 0;',
  ),
  after('          0, 0, 0, 0, 0\n      );\n      pWhere = 0;', 'pParse->nSelect = nSelect;'),
  // PRAGMA table_list would retry the first broken view, and never get to the others.
  ['      while( initNCol-- ){', 'for(int nPassed=0, n=0; initNCol--; n=0){'],
  [
    '          if( pTab->nCol==0 ){\n            char *zSql',
    'if( ++n>nPassed && pTab->nCol==0 ){\nnPassed = n;\nchar *zSql',
  ],
  // Error messages would spell a table-valued PRAGMA as its first statement did.
  before(
    '  return sqlite3VtabCreateModule(db, zName, &pragmaVtabModule, (void*)pName, 0);',
    'char zLower[64];\nzName = sqlite3_snprintf(sizeof(zLower), zLower, "pragma_%s", pName->zName);',
  ),
  // A view's rule may connect a virtual table in the middle of other views, which its constructor would find circular.
  after('struct sqlite3 {', 'Expansion *pExpansion;'),
  before(
    '        pTab->nCol = -1;\n        pWalker->eCode = 1;',
    'Expansion expansion = {pTab, nCol, db->pExpansion};\ndb->pExpansion = &expansion;',
  ),
  after('        pWalker->eCode = eCodeOrig;', 'db->pExpansion = expansion.pOuter;'),
  after('struct sqlite3 {', 'sqlite3_xauth xInstalledAuth;'),
  after('  db->pAuthArg = pArg;', 'db->xInstalledAuth = db->xAuth;'),
  [
    '  rc = xConstruct(db, pMod->pAux, nArg, azArg, &pVTable->pVtab, &zErr);',
    `BEGIN_QUOTES(db);
    const sqlite3_xauth xAuth = db->xAuth;
    db->xAuth = db->xInstalledAuth;
    Expansion *pExpansion = db->pExpansion;
    db->pExpansion = 0;
    swapColumnCounts(pExpansion);
    rc = xConstruct(db, pMod->pAux, nArg, azArg, &pVTable->pVtab, &zErr);
    swapColumnCounts(pExpansion);
    db->pExpansion = pExpansion;
    db->xAuth = xAuth;
    END_QUOTES(db);`,
  ],
]

/** State that virtual tables would carry from one transaction to the next. */
const VIRTUAL_TABLES: readonly Change[] = [
  // A cursor's number is the value of the column that has the table's name.
  before('      pCsr->pNext = pGlobal->pCsr;', 'if( pGlobal->pCsr==0 ) pGlobal->iNextId = 0;'),
  // Rows without tokens are counted, but leave nothing to flush. They would count towards the next segment.
  start('fts5BeginMethod', '((Fts5Table*)pVtab)->pIndex->nPendingRow = 0;'),
  // The row that reserves a rowid would get a parameter of the statement's last run. Its size shows in the page.
  before(
    '      sqlite3_bind_null(pReplace, 1);\n      sqlite3_bind_null(pReplace, 2);',
    'sqlite3_clear_bindings(pReplace);',
  ),
  // Deleting the last row also deletes the stored `automerge` setting. 0xff means that it has to be read.
  before('  rc = fts3SetHasStat(p);\n#ifdef SQLITE_DEBUG', 'p->nAutoincrmerge = 0xff; p->iPrevLangid = 0;'),
  // Invalid records are read beyond their end.
  before('        pRet->p[nByte] = 0x00;', 'memset(&pRet->p[nByte], 0, FTS5_DATA_PADDING);'),
  after('      y1 = (GeoCoord)(C*x0 + D*y0 + F);', 'PLAIN_NAN(x1); PLAIN_NAN(y1);'),
]

/** A table whose shadow tables were emptied must still connect, or it could be neither rebuilt nor dropped. */
const EMPTIED_TABLES: readonly Change[] = [
  // A page size of 0 makes each use of the table read the settings again, and report the error.
  before('  if( rc==SQLITE_OK ){\n    pConfig->iCookie = iCookie;', 'if( rc!=SQLITE_OK ) pConfig->pgsz = 0;'),
  after(
    '    rc = sqlite3Fts5ConfigLoad(pTab->p.pConfig, pTab->p.pConfig->iCookie-1);',
    `if( rc==SQLITE_ERROR && !bCreate ){
      sqlite3_free(*pzErr);
      *pzErr = 0;
      rc = SQLITE_OK;
    }`,
  ),
  [
    '    rc = sqlite3Fts5ConfigLoad(pTab->p.pConfig, pTab->p.pConfig->iCookie);',
    `const int isInsert = sqlite3_value_type(apVal[0])==SQLITE_NULL;
    const char *zCommand = isInsert ? (const char*)sqlite3_value_text(apVal[2+pConfig->nCol]) : 0;
    const int startsOver = sqlite3_stricmp(zCommand, "rebuild")==0 || sqlite3_stricmp(zCommand, "delete-all")==0;
    pConfig->pzErrmsg = startsOver ? 0 : &pVtab->zErrMsg;
    rc = sqlite3Fts5ConfigLoad(pConfig, pConfig->iCookie);
    pConfig->pzErrmsg = 0;
    if( rc==SQLITE_ERROR && startsOver ) rc = SQLITE_OK;`,
  ],
  // Without a root, every use of the tree reports that it is corrupt.
  [
    '    }else if( pRtree->iNodeSize<(512-64) ){',
    `    }else if( pRtree->iNodeSize==0 ){
      rc = getNodeSize(db, pRtree, 1, pzErr);
    }else if( pRtree->iNodeSize<(512-64) ){`,
  ],
]

const nested = (units: string, ...names: string[]): Change[] =>
  names.map((name) => start(name, `NESTED(${units});`))
/** Most recursion ends when an allocation fails, but a walk allocates nothing. */
const walk = (units: string, name: string): Change =>
  start(name, `NESTED(${units});\nif( nesting.used>DEPTH_MAX && nesting.isExceeded ) return WRC_Abort;`)

/** Other recursive functions have a limit of their own, or only visit trees that have passed these. */
const NESTING: readonly Change[] = [
  walk('DEPTH_OF_EXPR', 'sqlite3WalkExprNN'),
  walk('DEPTH_OF_SELECT', 'sqlite3WalkSelect'),
  ...nested('DEPTH_OF_EXPR', 'exprDup', 'substExpr', 'sqlite3ExprIfTrue', 'sqlite3ExprIfFalse'),
  ...nested('2*DEPTH_OF_EXPR', 'sqlite3ExprCodeTarget'),
  ...nested('DEPTH_OF_SELECT', 'sqlite3Select', 'sqlite3WhereBegin', 'fts3SegmentMerge'),
  before('  Select *pRet = 0;\n  Select *pNext = 0;\n  Select **pp = &pRet;', 'NESTED(DEPTH_OF_SELECT);'),
  ...nested('DEPTH_OF_TRIGGER', 'codeRowTrigger'),
  start('sqlite3LockAndPrepare', 'nestingBegin(db); NESTED(DEPTH_OF_CALL);'),
  after('  assert( rc==SQLITE_OK || (*ppStmt)==0 );', 'rc = ordinaryError(db, rc);'),
  before('  while( (rc = sqlite3Step(v))==SQLITE_SCHEMA', 'nestingBegin(db); NESTED(DEPTH_OF_CALL);'),
  after('    assert( v->expired==0 );\n  }', 'rc = ordinaryError(db, rc);'),
  // PRAGMA table_list compiles every view, and ignores those that are broken. Dumps and change capture depend on it.
  after('              (void)sqlite3_finalize(pDummy);', 'forgiveNesting(pParse);'),
  // An R*Tree node's chain of parents comes from a shadow table, and is released recursively.
  start('fixLeafParent', 'int nParent = 0;'),
  before(
    '    sqlite3_bind_int64(pRtree->pReadParent, 1, pChild->iNode);',
    'if( ++nParent>RTREE_MAX_DEPTH ) return SQLITE_CORRUPT_VTAB;',
  ),
]

export const DETERMINISM: readonly Change[] = [
  ...GUARDS,
  ...COMPILING,
  ...CHANGE_HOOK,
  ...UPSTREAM,
  ...SPENT_METER,
  ...LONG_LOOPS,
  ...BYPASSES,
  ...FIRST_USE,
  ...VIRTUAL_TABLES,
  ...EMPTIED_TABLES,
  ...NESTING,
]
