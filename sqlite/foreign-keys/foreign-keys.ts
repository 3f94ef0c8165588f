/** Where SQLite calls the C files of this folder. */
import { after, before, type Change, start } from '../changes.ts'

const DECLARATIONS: readonly Change[] = [
  before(
    'SQLITE_PRIVATE void sqlite3RegisterJsonFunctions(void);',
    `static void codeNewKey(Parse*, Table*, int iCur, int regKey, int regAutoinc);
    static void codeWaitingChild(Parse*, FKey*);
    static void suspectOrphans(Vdbe*, const VdbeOp*, int isEmpty);
    static void codeTrackChild(Parse*, FKey*, int iCur, int regRow, int isWaiting);
    static void codeChildWithoutParent(Parse*, FKey*, const int *aiCol, int regNew);
    static int mayAdopt(const sqlite3*, Table*);
    static void codeAdoptionCheck(Parse*, Table*, FKey*, int regNew);
    static void forgetWaitingChildren(const sqlite3*);
    static void forgiveOrphans(Vdbe*);
    static void codeViolation(Parse*, FKey*, int nIncr);
    static int countViolation(Vdbe*, const VdbeOp*);
    static void blameKey(Vdbe*);
    static void startViolations(Vdbe*);
    static int saveViolations(sqlite3*);
    static void restoreViolations(sqlite3*, int);
    static void freeViolations(sqlite3*);`,
  ),
  after('struct sqlite3 {', 'int keepsChildren, hasWaitingChild; struct Violations *pViolations;'),
]

const KEPT_CHILDREN: readonly Change[] = [
  start('sqlite3FkActions', 'if( pParse->db->keepsChildren ) return;'),
  [
    '      if( regOld!=0 ){\n        int eAction',
    '      if( regOld!=0 && !db->keepsChildren ){\n        int eAction',
  ],
  // With keys off, `legacy_alter_table` keeps a rename from changing the children's REFERENCES clauses.
  [
    'isLegacy==0 || (db->flags & SQLITE_ForeignKeys)',
    'isLegacy==0 || ((db->flags & SQLITE_ForeignKeys) && !db->keepsChildren)',
  ],
  after('      p->nFkConstraint += pOp->p2;\n    }\n  }', 'if( db->keepsChildren ) forgiveOrphans(p);'),
]

const NEW_KEYS: readonly Change[] = [
  ...['          appendFlag', '          sqlite3VdbeJumpHere', '      appendFlag'].map(
    (next): Change => [
      `sqlite3VdbeAddOp3(v, OP_NewRowid, iDataCur, regRowid, regAutoinc);\n${next}`,
      `codeNewKey(pParse, pTab, iDataCur, regRowid, regAutoinc);\n${next}`,
    ],
  ),
  before('        v = 1;   /* IMP', 'suspectOrphans(p, pOp, 1);'),
  before('          v++;   /* IMP', 'suspectOrphans(p, pOp, 0);'),
  start('fkLookupParent', 'if( nIncr>0 ) codeWaitingChild(pParse, pFKey);'),
  after('case OP_FkCounter: {', 'if( pOp->p3 ) db->hasWaitingChild = 1;'),
]

const ADOPTION: readonly Change[] = [
  after('  u8 nTempReg;', 'u8 detachesChildren; int regUpdated;'),
  // An UPDATE checks its old row, and then its new one.
  start('sqlite3FkCheck', 'if( aChange==0 || regOld ) pParse->regUpdated = regOld;'),
  // fts3BinHash(), which only adoption.c uses, overflows a signed integer, and spreads consecutive ids badly.
  ['h = (h<<3) ^ h ^ *(z++);', 'h = (int)(((u32)h ^ (u8)*(z++)) * 16777619u);'],
  start('xferOptimization', 'if( mayAdopt(pParse->db, pDest) ) return 0;'),
  ['pTab==pFKey->pFrom && nIncr>0', 'pTab==pFKey->pFrom && nIncr>=0'],
  before(
    '        fkScanChildren(pParse, pSrc, pTab, pIdx, pFKey, aiCol, regOld, 1);',
    'pParse->detachesChildren = aChange==0 && (eAction==OE_Cascade || eAction==OE_SetNull);',
  ),
  before(
    '    if( !pFKey->isDeferred && !(db->flags & SQLITE_DeferFKs)',
    'if( regNew ) codeAdoptionCheck(pParse, pTab, pFKey, regNew);',
  ),
  before('      db->nVdbeActive++;', 'if( db->nVdbeExec==0 ) forgetWaitingChildren(db);'),
]

const COUNTER = 'sqlite3VdbeAddOp2(v, OP_FkCounter, pFKey->isDeferred, nIncr);'
const VIOLATIONS: readonly Change[] = [
  // In fkLookupParent().
  [
    `}\n    ${COUNTER}`,
    `}
    if( nIncr>0 ) codeChildWithoutParent(pParse, pFKey, aiCol, regData);
    codeViolation(pParse, pFKey, nIncr);`,
  ],
  // In fkScanChildren(), where nIncr is 0 for codeAdoptionCheck().
  [
    `);\n    ${COUNTER}`,
    `);
    if( nIncr==0 || (nIncr>0 && !pParse->detachesChildren) ) codeTrackChild(pParse, pFKey, pSrc->a[0].iCursor, 0, nIncr);
    if( nIncr ) codeViolation(pParse, pFKey, nIncr);`,
  ],
  ['sqlite3VdbeAddOp2(v, OP_FkCounter, pFKey->isDeferred, -1);', 'codeViolation(pParse, pFKey, -1);'],
  after('    assert( nIncr==1 );', 'codeViolation(pParse, pFKey, 0);'),
  before(
    '          sqlite3CodeRowTriggerDirect(pParse, pAct,',
    'if( pFKey->aAction[pChanges!=0]==OE_Restrict ) codeViolation(pParse, pFKey, 0);',
  ),
  before(
    '      sqlite3VdbeAddOp2(v, OP_FkIfZero, 0, sqlite3VdbeCurrentAddr(v)+2);',
    'sqlite3VdbeAddOp0(v, OP_FkCounter);',
  ),
  after('case OP_FkCounter: {', 'if( pOp->p3==0 && countViolation(p, pOp) ) goto no_mem;'),
  start('vdbeFkError', 'blameKey(p);'),
  before('      db->nVdbeActive++;', 'if( db->nVdbeExec==0 ) startViolations(p);'),
  after('struct Savepoint {', 'int nViolation;'),
  after('pNew->nDeferredImmCons = db->nDeferredImmCons;', 'pNew->nViolation = saveViolations(db);'),
  after(
    'db->nDeferredImmCons = pSavepoint->nDeferredImmCons;',
    'restoreViolations(db, pSavepoint->nViolation);',
  ),
  before('  i64 nStmtDefImmCons;', 'int nViolation;'),
  after('p->nStmtDefImmCons = db->nDeferredImmCons;', 'p->nViolation = saveViolations(db);'),
  after('db->nDeferredImmCons = p->nStmtDefImmCons;', 'restoreViolations(db, p->nViolation);'),
  before('  /* Free any outstanding Savepoint structures. */', 'freeViolations(db);'),
]

export const FOREIGN_KEYS: readonly Change[] = [
  ...DECLARATIONS,
  ...KEPT_CHILDREN,
  ...NEW_KEYS,
  ...ADOPTION,
  ...VIOLATIONS,
]

/** From feature level 9: see new-databases.c. */
export const NEW_DATABASES: readonly Change[] = [
  after('struct sqlite3 {', 'int hasKeysIfEmpty;'),
  before('static int newDatabase(BtShared*);', 'static void initSettings(BtShared*, u8*);'),
  after('  memset(&data[24], 0, 100-24);', 'initSettings(pBt, data);'),
]

/** From feature level 9: see unenforced.c. */
export const UNENFORCED_KEYS: readonly Change[] = [
  before(
    'SQLITE_PRIVATE void sqlite3RegisterJsonFunctions(void);',
    `static int guardsUnenforced(const sqlite3*);
    static int hasUnenforcedGuard(sqlite3*, Table*);
    static void codeUnenforcedKeys(Parse*, Table*, int regOld, int regNew, int *aChange, int changesRowid);
    static void forgetUndoneChildren(const sqlite3*);`,
  ),
  before(
    '  /* If foreign-keys are disabled, this function is a no-op. */',
    'codeUnenforcedKeys(pParse, pTab, regOld, regNew, aChange, bChngRowid);',
  ),
  [
    'if( db->flags & SQLITE_ForeignKeys ){\n        sqlite3FkCheck',
    'if( (db->flags & SQLITE_ForeignKeys) || guardsUnenforced(db) ){\n        sqlite3FkCheck',
  ],
  [
    'required */\n  if( pParse->db->flags&SQLITE_ForeignKeys && IsOrdinaryTable(pTab) ){',
    'required */\n  if( (pParse->db->flags&SQLITE_ForeignKeys && IsOrdinaryTable(pTab)) || hasUnenforcedGuard(pParse->db, pTab) ){',
  ],
  start('sqlite3FkOldmask', 'if( hasUnenforcedGuard(pParse->db, pTab) ) return 0xffffffff;'),
  [
    'if( (db->flags & (SQLITE_RecTriggers|SQLITE_ForeignKeys))==0 ){',
    'if( (db->flags & (SQLITE_RecTriggers|SQLITE_ForeignKeys))==0 && !guardsUnenforced(db) ){',
  ],
]
