/**
 * Where SQLite calls the meter (meter.h). Each place must occur exactly once in its source. A loop whose length is the
 * product of two inputs is charged as it runs, so that the clock of a read is checked meanwhile. With a new version of
 * SQLite, test/release/sql-work.test.ts finds functions that need a charge of their own.
 */
import { after, before, type Change, start } from '../changes.ts'

const opcode = (name: string, added: string): Change => [
  new RegExp(String.raw`^case OP_${name}:\s*\{`, 'gm'),
  `$&\n${added}\n`,
]

const add = (units: string | number): string => `meterAdd(${units});`
const orElse = (units: string | number, stop: string): string => `if( meterCharge(${units}) ) ${stop};`
const orFail = (units: string | number): string => orElse(units, 'return SQLITE_INTERRUPT')
/** In an instruction. The units are only computed while the meter is on. */
const orAbort = (units: string): string =>
  `if( meter.isOn && meterCharge(${units}) ) goto abort_due_to_interrupt;`

const STATEMENTS: readonly Change[] = [
  after('struct sqlite3 {', 'i64 nKeptWork;'),
  // After `aOp`, where a new statement is filled with zeros.
  before('  Mem *aColName;          /* Column names to return */', 'i64 nCompileWork; u8 isDirect;'),
  start(
    'sqlite3LockAndPrepare',
    `const int isOwn = db->nVdbeExec || db->pParse || db->init.busy || (prepFlags & SQLITE_PREPARE_DONT_LOG);
    METER_SCOPE(meterEndCompile, db, isOwn ? 0 : ppStmt);
    meterStartCompile(db, isOwn);`,
  ),
  start('vtabCallConstructor', 'METER_KEPT(db);'),
  start('viewGetColumnNames', 'METER_KEPT(pParse->db);'),
  start('sqlite3Fts5ConfigLoad', 'METER_KEPT(pConfig->db);'),
  start('sqlite3VdbePreUpdateHook', 'METER_FREE(v->db);'),
  start('sqlite3VdbeTransferError', 'if( p->isDirect ) meterAdd(METER_ERROR);'),
  // Without a journal of its own, a statement would keep what it did before, such as half of a row's index entries.
  start(
    'sqlite3VdbeHalt',
    `if( meter.isOn && p->rc==SQLITE_TOOBIG && p->isDirect && !p->readOnly && !p->usesStmtJournal ){
      p->errorAction = OE_Rollback;
    }`,
  ),
  start('sqlite3VdbeDelete', 'if( p==meter.pPaid ) meter.pPaid = 0;'),
  after('      if( p->bIsReader ) db->nVdbeRead++;', 'if( meter.isOn ) meterRun(p);'),
]

const COMPILING: readonly Change[] = [
  // The compiler has no other way out from everywhere than that for lack of memory.
  start('sqlite3DbMallocRawNN', 'if( meterCharge(0) && db->pParse ) return sqlite3OomFault(db);'),
  before('    mxSqlLen -= n;', orElse('6 + n/METER_SCANNED', 'sqlite3OomFault(db)')),
  start(
    'exprDup',
    add('8 + (ExprHasProperty(p, EP_IntValue) ? 0 : sqlite3Strlen30(p->u.zToken)/METER_SCANNED)'),
  ),
  start('sqlite3ExprAlloc', add('4 + (pToken ? pToken->n/METER_SCANNED : 0)')),
  start('sqlite3DbStrDup', add('z ? 2 + strlen(z)/METER_SCANNED : 0')),
  start('sqlite3SrcListDup', add('p ? 20*p->nSrc : 0')),
  start('sqlite3Select', add(100)),
  start('sqlite3WhereBegin', add(100)),
  before('    rc = pWalker->xExprCallback(pWalker, pExpr);', add(2)),
  before(
    '  p->nOp++;\n  pOp = &p->aOp[i];\n  assert( pOp!=0 );\n  pOp->opcode = (u8)op;\n  pOp->p5 = 0;\n  pOp->p1 = p1;\n  pOp->p2 = p2;\n  pOp->p3 = p3;\n  pOp->p4.p = 0;',
    add(2),
  ),
  start('sqlite3ExprCompare', add(2)),
  start('sqlite3ColumnIndex', add('1 + pTab->nCol/16')),
  start('sqlite3VListNameToNum', add('pIn ? pIn[1]/8 : 0')),
  start('sqlite3VListNumToName', add('pIn ? pIn[1]/32 : 0')),
  start('whereLoopInsert', add(10)),
  start('whereScanNext', add('1 + pScan->pWC->nTerm/8')),
  start('wherePathSatisfiesOrderBy', add('4 + nLoop*pOrderBy->nExpr')),
  before('        if( (pWLoop->prereq & ~pFrom->maskLoop)!=0 ) continue;', add(1)),
]

const INSTRUCTIONS: readonly Change[] = [
  after(
    '    nVmStep++;',
    'if( meterCharge(1) && !meterFollowsCommit(aOp, pOp) ) goto abort_due_to_interrupt;',
  ),
  ['abort_due_to_interrupt:\n  assert( ', 'abort_due_to_interrupt:\n  assert( meter.isSpent || '],
  // SQLite would make it NULL.
  opcode('Blob', 'if( meter.isOn && pOp->p1>db->aLimit[SQLITE_LIMIT_LENGTH] ) goto too_big;'),
  // String8 turns into String when it first runs, and only it checks the length. A cached statement must fail like a new one.
  opcode('String8', 'if( meter.isOn ) db->aLimit[SQLITE_LIMIT_LENGTH] = meter.lengthBefore;'),
  after('  pOp->opcode = OP_String;', 'if( meter.isOn && meter.valueMax ) meterLimitValues(db);'),
  opcode('String', 'if( meter.isOn && pOp->p1>db->aLimit[SQLITE_LIMIT_LENGTH] ) goto too_big;'),
  opcode('Null', add('pOp->p3>pOp->p2 ? (pOp->p3 - pOp->p2)/4 : 0')),
  opcode('Move', orAbort('meterRegisters(&aMem[pOp->p1], pOp->p3)')),
  opcode('Copy', orAbort('meterRegisters(&aMem[pOp->p1], pOp->p3+1)')),
  opcode('Cast', orAbort('meterRegisters(&aMem[pOp->p1], 1)')),
  opcode('Concat', orAbort('meterRegisters(&aMem[pOp->p1], 1) + meterRegisters(&aMem[pOp->p2], 1)')),
  opcode('Compare', add('pOp->p3')),
  opcode('Affinity', add('pOp->p2/2')),
  opcode('TypeCheck', add('pOp->p2/2')),
  opcode('Program', add('10 + pOp->p4.pProgram->nMem/4 + pOp->p4.pProgram->nOp/64 + p->nFrame/8')),
  opcode(
    'ResultRow',
    'if( meter.isOn && (rc = meterResultRow(p, &aMem[pOp->p1], pOp->p2)) ) goto abort_due_to_error;',
  ),
  start('allocateCursor', add('8 + nField/8')),
  start('sqlite3VdbeMemCopy', add('meterRegisters(pFrom, 1)')),

  // Records. SQLite's own test of the length is skipped for a register that happens to be large enough.
  after(
    '  nByte = nHdr+nData;',
    `${orAbort('nField + nByte/METER_COPIED')}
    if( meter.isOn && nByte>db->aLimit[SQLITE_LIMIT_LENGTH] ) goto too_big;`,
  ),
  opcode(
    'Insert',
    `if( meter.valueMax && meter.isOn && p->isDirect && pOp->p4type==P4_TABLE && !(pOp->p5 & OPFLAG_PREFORMAT)
     && (aMem[pOp->p2].flags & MEM_Blob) && aMem[pOp->p2].n>MAX(meter.valueMax, meter.storedMax) ) goto too_big;`,
  ),
  after('  u32 payloadSize;        /* Total number of bytes in the record */', 'u32 nSkipped;'),
  after(
    '      pC->payloadSize = sqlite3BtreePayloadSize(pCrsr);',
    `pC->nSkipped = 0;
    if( meter.valueMax && pC->payloadSize>meter.valueMax && !pC->isEphemeral ) meterStored(db, pC->payloadSize);`,
  ),
  before('      pC->nHdrParsed = i;', add('(i - pC->nHdrParsed)/8')),
  after('        pDest->n = len = (t-12)/2;', add('len/METER_MOVED')),
  // The pages before the column have to be read, too, once for each row.
  before(
    '  if( len>db->aLimit[SQLITE_LIMIT_LENGTH] ) return SQLITE_TOOBIG;',
    `if( iOffset>pC->nSkipped ) ${add('(iOffset - pC->nSkipped)/METER_MOVED')}
    pC->nSkipped = MAX(pC->nSkipped, iOffset + len);`,
  ),
  start('sqlite3VdbeRecordCompareWithSkip', add('1 + pPKey2->nField/4')),
  start('sqlite3VdbeRecordUnpack', add('p->pKeyInfo->nKeyField/2')),

  // Comparisons and conversions. meter.h covers memcmp().
  before('  return N<0 ? 0 : UpperToLower[*a] - UpperToLower[*b];', add('(a - (u8*)zLeft)/METER_SCANNED')),
  [
    '    a++;\n    b++;\n  }\n  return c;',
    `    a++;\n    b++;\n  }\n${add('1 + (a - (u8*)zLeft)/METER_SCANNED')}\n  return c;`,
  ],
  start('rtrimCollFunc', add('((i64)nKey1 + nKey2)/METER_COPIED')),
  start(
    'sqlite3AtoF',
    `if( meter.isOn ) ${add('2 + strspn(zIn, "0123456789+-.eE \\t\\n\\v\\f\\r")/METER_SCANNED')}`,
  ),
  start('sqlite3Atoi64', add('length/METER_COPIED')),
  start('vdbeMemRenderNum', add('(p->flags & MEM_Int) ? 2 : 8')),
  start('sqlite3VdbeMemTranslate', add('pMem->n/METER_SCANNED')),

  // Sorts.
  start('sqlite3VdbeSorterInit', add(100)),
  start('sqlite3VdbeSorterWrite', orFail('8 + pVal->n/METER_SCANNED')),
  before('    res = pTask->xCompare(\n        pTask, &bCached, SRVAL(p1)', add(2)),
  start('vdbeMergeEngineStep', add(8)),
]

const TREES: readonly Change[] = [
  start('sqlite3BtreeOpen', add(300)),
  start('sqlite3BtreeInsert', add(30)),
  start('sqlite3BtreeDelete', add(30)),
  start('balance_nonroot', add(300)),
  start('allocateBtreePage', orFail(60)),
  start('freePage2', orFail(10)),
  start('accessPayload', orFail('amt/METER_COPIED')),
  start(
    'getAndInitPage',
    `if( meter.isOn && meterCharge(meterPage(pgno, pBt->pPager->tempFile, 0)) ){
      *ppPage = 0;
      return SQLITE_INTERRUPT;
    }`,
  ),
  start('sqlite3PagerWrite', `if( meter.isOn ) ${add('meterPage(pPg->pgno, pPg->pPager->tempFile, 1)')}`),
  start(
    'checkProgress',
    orElse(200, '{ pCheck->rc = SQLITE_INTERRUPT; pCheck->nErr++; pCheck->mxErr = 0; }'),
  ),
  start('statDecodePage', add(200)),
]

const FUNCTIONS: readonly Change[] = [
  [
    '  (*pCtx->pFunc->xSFunc)(pCtx, pCtx->argc, pCtx->argv);/* IMP: R-24505-23230 */',
    `const int isLength = pCtx->pFunc->funcFlags & SQLITE_FUNC_BYTELEN;
    ${orAbort('4 + (isLength ? meterRegisters(pCtx->argv[0], 1) : meterValues(pCtx->argv, pCtx->argc))')}
    meter.nFunction++;
    (*pCtx->pFunc->xSFunc)(pCtx, pCtx->argc, pCtx->argv);
    meter.nFunction--;
    if( meter.isOn ) ${add('meterValue(pOut)')}`,
  ],
  before('  pMem->n++;', orAbort('meterValues(pCtx->argv, pCtx->argc)')),
  before(
    '  sqlite3VdbeChangeEncoding(pMem, encoding);\n  UPDATE_MAX_BLOBSIZE(pMem);',
    add('meterValue(pMem)'),
  ),
  before('    sqlite3_randomness(n, p);', orElse('n/METER_SCANNED', '{ sqlite3_free(p); return; }')),
  before('    wsdPrng.s[12]++;', 'if( meterChargeFunction(1) ) break;'),
  // Created at once, because otherwise it would be by whoever uses it first, which may be the receiver of the rows.
  after(
    '  rc = sqlite3_result_zeroblob64(context, n); /* IMP: R-00293-64994 */',
    `if( rc==SQLITE_OK && meter.isOn && (meter.valueMax || !meter.isLate) ){
      ${orElse('n/METER_MOVED', 'return')}
      rc = ExpandBlob(context->pOut);
    }`,
  ),
  before(
    '    switch( xtype ){\n      case etPOINTER:',
    `const int isText = xtype==etSTRING || xtype==etDYNSTRING || xtype==etESCAPE_q || xtype==etESCAPE_Q || xtype==etESCAPE_w;
    if( meterChargeFunction(6 + (width + (isText ? 0 : MAX(precision, 0)))/METER_COPIED) ){
      sqlite3StrAccumSetError(pAccum, SQLITE_TOOBIG);
      return;
    }`,
  ),
  start('concatFuncCore', orElse('(i64)nSep*argc/METER_COPIED', 'return')),
  before(
    '      N++;\n      do{\n        nHaystack--;',
    'if( zHaystack[0]==firstChar && meterCharge(1) ) break;',
  ),
  [
    '    if( zStr[i]!=zPattern[0] || memcmp(&zStr[i], zPattern, nPattern) ){',
    '    if( zStr[i]!=zPattern[0] || meterCharge(1) || memcmp(&zStr[i], zPattern, nPattern) ){',
  ],
  before('      memcpy(&zOut[j], zRep, nRep);', add('nRep/METER_COPIED')),
  before('        zIn += len;\n        nIn -= len;', orElse('1 + i/2', 'break')),
  [
    '        if( i>=nChar ) break;\n        nIn -= len;',
    '        if( i>=nChar || meterCharge(1 + i/2) ) break;\n        nIn -= len;',
  ],
  start('strContainsChar', orElse('1 + nStr/METER_SCANNED', 'return 0')),
  after(
    '  while( (c = Utf8Read(zPattern))!=0 ){',
    'if( meterChargeFunction(1) ) return SQLITE_NOWILDCARDMATCH;',
  ),
  after('             || (c == matchOne && matchOne!=0) ){', add(1)),
  after("        while( c2 && c2!=']' ){", add(1)),
  start('isDate', add(8)),
  start('parseModifier', add(10)),

  start('jsonTranslateTextToBlob', orElse(2, 'return -1')),
  start('jsonbPayloadSize', add(1)),
  start('jsonbPayloadSizeInline', add(1)),
  start('jsonbPayloadSizeSemiInline', add(1)),
  start('jsonLookupStep', orElse('2 + strlen(zPath)/METER_COPIED', 'return JSON_LOOKUP_ERROR')),
  start('jsonLabelCompareEscaped', add('MIN(nLeft, nRight)/4')),
  start('jsonBlobEdit', add('nIns/METER_COPIED')),
  start(
    'jsonStringGrow',
    orElse('(p->nUsed + N)/METER_SCANNED', '{ jsonStringOom(p); return SQLITE_NOMEM; }'),
  ),
  start('jsonPrettyIndent', add('pPretty->nIndent/2')),
  after('  while( iPCursor<iPEnd ){  /* Algorithm line 07 */', orElse(1, 'return JSON_MERGE_BADPATCH')),
]

const VIRTUAL_TABLES: readonly Change[] = [
  before(
    '  rc = pModule->xFilter(pVCur, iQuery, pOp->p4.z, nArg, apArg);',
    orAbort('40 + meterValues(apArg, nArg)'),
  ),
  before('    db->vtabOnConflict = pOp->p5;', orAbort('100 + meterValues(apArg, nArg)')),
  after('  rc = pModule->xColumn(pCur->uc.pVCur, &sContext, pOp->p2);', add('2 + meterValue(pDest)')),
  opcode('VNext', add(4)),

  start('sqlite3Fts5Tokenize', orFail('10 + nText/2')),
  start('sqlite3Fts5HashWrite', orFail(12)),
  after('  for(p=pHash->aSlot[iHash]; p; p=p->pHashNext){\n    char *zKey = fts5EntryKey(p);', add(1)),
  start('fts5HashEntrySort', add('pHash->nSlot/8 + 8*(i64)pHash->nEntry')),
  start('fts5DataRead', `if( p->rc==SQLITE_OK ) ${orElse(40, 'p->rc = SQLITE_INTERRUPT')}`),
  start('fts5MultiIterNext', `if( p->rc==SQLITE_OK ) ${orElse(3, 'p->rc = SQLITE_INTERRUPT')}`),
  start('fts5MultiIterDoCompare', add(1)),
  start('sqlite3Fts5BufferAppendBlob', add('nData/METER_COPIED')),
  start('sqlite3Fts5PoslistNext64', orElse(1, 'n = 0')),
  start('fts5ParseTokenize', orFail(30)),
  after(
    '    t = fts5ExprGetToken(&sParse, &z, &token);',
    `if( sParse.rc==SQLITE_OK ) ${orElse('10 + sParse.nPhrase/8', '{ sParse.rc = SQLITE_INTERRUPT; break; }')}`,
  ),
  start('fts5NodeCompare', add(1)),
  start('fts5ExprNodeTest_AND', add('pAnd->nChild')),
  start('fts5ExprPhraseIsMatch', orFail('4 + pPhrase->nTerm')),
  before('    iAdv = 0;\n    iMin = a[0].reader.iLookahead;', add('pNear->nPhrase/2')),
  start('fts5ExprPopulatePoslistsCb', orFail('1 + ((Fts5ExprCtx*)pCtx)->pExpr->nPhrase/2')),
  before(
    '        nInst++;\n        if( nInst>=pCsr->nInstAlloc ){',
    orElse('1 + nIter/4', '{ rc = SQLITE_INTERRUPT; break; }'),
  ),
  start('fts5ApiInst', orFail(1)),
  // It copies all the text so far.
  start(
    'fts5HighlightAppend',
    `if( *pRc==SQLITE_OK && p->zOut ) ${orElse('strlen(p->zOut)/METER_MOVED', '*pRc = SQLITE_INTERRUPT')}`,
  ),

  start(
    'sqlite3Fts3OpenTokenizer',
    orElse('10 + (n<0 ? (z ? strlen(z) : 0) : n)/2', '{ *ppCsr = 0; return SQLITE_INTERRUPT; }'),
  ),
  start('fts3PendingTermsAddOne', orFail(16)),
  start('sqlite3Fts3ReadBlock', orFail(40)),
  start('fts3SegReaderNext', orFail(4)),
  start('sqlite3Fts3GetVarintU', add(1)),
  before(
    '  pEnd++;  /* Advance past the POS_END terminator byte */',
    add('(pEnd - *ppPoslist)/METER_SCANNED'),
  ),
  start('fts3ReadNextPos', add(1)),
  start('fts3PutDeltaVarint', add(2)),
  start('fts3EvalNextRow', `if( *pRc==SQLITE_OK ) ${orElse(2, '*pRc = SQLITE_INTERRUPT')}`),
  start('fts3ExprIterate2', orFail(2)),
  start('fts3SnippetNextCandidate', orElse('4*pIter->nPhrase', 'return 1')),
  before(
    '      int iMinPos = 0x7FFFFFFF;   /* Position of next token */',
    orElse('1 + nToken/4', '{ rc = SQLITE_INTERRUPT; break; }'),
  ),

  start('nodeAcquire', add(20)),
  start('rtreeLeafConstraint', add(1)),
  start('rtreeNonleafConstraint', add(1)),
  start('cellArea', add(1)),
  start(
    'geopolyFuncParam',
    add('sqlite3_value_type(pVal)==SQLITE_BLOB ? sqlite3_value_bytes(pVal)/METER_SCANNED : 0'),
  ),
  start('geopolySine', add(1)),
  start('geopolyEventMerge', add(8)),
  after('  while( pThisEvent ){', orElse('1 + nVertex/2', 'goto geopolyOverlapDone')),
]

export const METER: readonly Change[] = [
  ...STATEMENTS,
  ...COMPILING,
  ...INSTRUCTIONS,
  ...TREES,
  ...FUNCTIONS,
  ...VIRTUAL_TABLES,
]

/** In a loop of the compiler that allocates nothing. It fails as `sqlite3DbMallocRawNN` would. */
const orFault = (units: string | number, db: string, stop: string): string =>
  `if( meterCharge(${units}) && ${db}->pParse ){ sqlite3OomFault(${db}); ${stop}; }`

/** Loops that {@link METER} cannot stop. They are separate, because released builds must not change. */
export const LONG_LOOPS: readonly Change[] = [
  start('resolveExprStep', orFault(0, 'pWalker->u.pNC->pParse->db', 'return WRC_Abort')),
  after('        zName = pRightTab->aCol[j].zCnName;', orFault(0, 'pParse->db', 'break')),
  start(
    'whereLoopInsert',
    orFault('pBuilder->pWC->nTerm/4', 'pBuilder->pWInfo->pParse->db', 'return SQLITE_NOMEM'),
  ),
  before('        if( (pWLoop->prereq & ~pFrom->maskLoop)!=0 ) continue;', orFault(0, 'pParse->db', 'break')),

  // A label may have any number of escaped line breaks, which each comparison skips again.
  after("    if( z[i]!='\\\\' ) return i;", add(1)),
  before('      if( jsonLabelCompare(zKey, nKey,', orElse(0, 'return JSON_LOOKUP_ERROR')),
  before('      isEqual = jsonLabelCompare(', orElse(0, 'return JSON_MERGE_BADTARGET')),

  // Each row that has all tokens of a phrase. Setting `rc` would not end this loop.
  before('      if( bEof==0 ){\n        int nList = 0;', orFail('p->nToken')),
  after('            Fts3PhraseToken *pPT = pDef->pToken;', orElse(1, '{ rc = SQLITE_INTERRUPT; break; }')),
  start('fts3EvalNearTrim', orElse(1, 'return 0')),
  start('fts3StringAppend', orFail('(nAppend<0 ? strlen(zAppend) : nAppend)/METER_COPIED')),
  start('sqlite3Fts3EvalPhrasePoslist', orElse(1, '{ *ppOut = 0; return SQLITE_INTERRUPT; }')),
  // fts3ColumnlistCopy and fts3ColumnlistCount.
  after('    testcase( c!=0 && ((*pEnd)&0xfe)==0 );\n  }', add('1 + (pEnd - *ppPoslist)/METER_SCANNED')),
  before('  *ppCollist = pEnd;', add('1 + (pEnd - *ppCollist)/METER_SCANNED')),

  // matchinfo() would fill its result before it finds it too large.
  before(
    '    pCsr->pMIBuffer = fts3MIBufferNew(nMatchinfo, zArg);',
    `if( nMatchinfo*sizeof(u32)>pTab->db->aLimit[SQLITE_LIMIT_LENGTH] ){
      sqlite3_result_error_toobig(pCtx);
      return;
    }`,
  ),
  // This also protects the buffer, which is too small if the meter has stopped the count of the phrases.
  before(
    '    pInfo->flag = zArg[i];',
    orElse('1 + fts3MatchinfoSize(pInfo, zArg[i])/4', '{ rc = SQLITE_INTERRUPT; break; }'),
  ),
  start('fts3ExprLHits', orFail(1)),
  [
    '  (void)sqlite3Fts3ExprIterate(pCsr->pExpr, fts3MatchinfoLcsCb, (void*)aIter);',
    `rc = sqlite3Fts3ExprIterate(pCsr->pExpr, fts3MatchinfoLcsCb, (void*)aIter);
    if( rc!=SQLITE_OK ) goto matchinfo_lcs_out;`,
  ],
  after(
    '    while( nLive>0 ){',
    orElse('1 + pInfo->nPhrase/4', '{ rc = SQLITE_INTERRUPT; goto matchinfo_lcs_out; }'),
  ),
]
