/** Where SQLite calls rule-probes.c, rule-hints.c, rule-scans.c and topics.c. These changes follow those of row-security.ts. */
import { after, before, type Change } from '../changes.ts'

export const RULE_PLANS: readonly Change[] = [
  before(
    'SQLITE_PRIVATE void sqlite3RegisterJsonFunctions(void);',
    `struct WhereLoop;
    static struct WhereClause *pAroundOr;
    static void ruleProbe(Parse*, Expr**, int isOneRow);
    static Expr *ruleForOneRow(Parse*, const Expr*);
    static void ruleCodeGuard(Parse*, SrcItem*, struct WhereLoop*, int addrSkip);
    static void hintInsert(WhereInfo*, SrcItem*, Expr*);
    static void hintCodeGates(WhereInfo*);
    static void hintWeigh(WhereInfo*);
    static void hintNoteGate(WhereInfo*, struct WhereLoop*);
    static void hintSelect(Parse*, Select*, SelectDest*);
    static void scansNote(WhereInfo*, SrcItem*, struct WhereLoop*);
    static void scansRegister(void);
    static void topicRegister(sqlite3*);
    static int topicIsTable(const Table*);
    static int topicActionOf(const SrcItem*);
    static Table *topicFindTable(Parse*, const char *zName, int action);`,
  ),
  after('struct WhereInfo {', 'u8 gate; Expr *pGate;'),
  after('  sqlite3RegisterJsonFunctions();', 'scansRegister();'),
  after('  sqlite3RegisterPerConnectionBuiltinFunctions(db);', 'topicRegister(db);'),
  after('wctrlFlags = rlsPlan(pWInfo, nTabList);', 'hintCodeGates(pWInfo); hintWeigh(pWInfo);'),
  [
    'rlsCodeGuard(pParse, pTabItem, addrCont);',
    'hintNoteGate(pWInfo, pLoop); scansNote(pWInfo, pTabItem, pLoop); ruleCodeGuard(pParse, pTabItem, pLoop, addrCont);',
  ],
  before('        pSubWInfo = sqlite3WhereBegin(pParse, pOrTab,', 'pAroundOr = pWC;'),
  // The parser's action for a statement that is a query.
  [/sqlite3Select(?=\(pParse, yymsp\[0\]\.minor\.yy\d+, &dest\))/, 'hintSelect'],
]

/** Where SQLite calls rule-costs.c and rule-skips.c, from level 7. */
export const RULE_COSTS: readonly Change[] = [
  after(
    'static void hintWeigh(WhereInfo*);',
    `struct WhereLevel;
    static void costBegin(WhereInfo*, SrcItem*);
    static void costAdjust(WhereInfo*, struct WhereLoop*);
    static int skipIsListing(const Parse*);
    static int skipIsOperand(const WhereInfo*);
    static void skipCodeGuard(WhereInfo*, struct WhereLevel*, SrcItem*, int addrNext);`,
  ),
  ['ruleCodeGuard(pParse, pTabItem, pLoop, addrCont);', 'skipCodeGuard(pWInfo, pLevel, pTabItem, addrCont);'],
  // A partial index covers the columns that its WHERE fixes, but only for expressions. A list reads its keys directly.
  after(
    'm = pSrc->colUsed & pProbe->colNotIdxed;\n        if( pProbe->pPartIdxWhere',
    '&& !skipIsListing(pWInfo->pParse)',
  ),
  after('u8 gate; Expr *pGate;', 'const WhereClause *pAround;'),
  // Among the fields that are zero in a new term.
  before('  u8 nChild;              /* Number of children that must disable us */', 'u8 kind;'),
  before('      rc = whereLoopAddBtree(pBuilder, mPrereq);', 'costBegin(pWInfo, pItem);'),
  after('    pNew->nOut += nInMul + nIn;', 'costAdjust(pWInfo, pNew);'),
]
