/*
** Which foreign key has failed. SQLite has one count of violations for all keys. This counts them by key, with a journal to
** roll deferred ones back wherever SQLite restores its count.
*/

/* None of this is metered or counted as a result, so it is bounded. */
#define KEY_NAME_BYTES 256
#define COUNTED_KEYS_MAX 1000

typedef struct CountedKey {
  struct CountedKey *pNext;
  i64 nDeferred;
  i64 nImmediate;                     /* In the statement iStatement */
  i64 iStatement;
  int iUndo;                          /* Its last entry in the journal, unless that was rolled back */
  char zName[];
} CountedKey;

typedef struct Violations {
  Hash byName;
  CountedKey *pKeys;
  CountedKey *pFailed;
  i64 iStatement;
  struct { CountedKey *pKey; i64 nDeferred; } *aUndo;
  int nUndo;
  int nSaved;                         /* nUndo at the last savepoint */
} Violations;

/* An OP_FkCounter that names its key. With nIncr 0, it blames the key for an error that follows immediately. */
static void codeViolation(Parse *pParse, FKey *pKey, int nIncr){
  char z[KEY_NAME_BYTES];
  StrAccum name;
  int i;
  SINCE_9(if( guardsUnenforced(pParse->db) ) return);
  sqlite3StrAccumInit(&name, 0, z, sizeof(z), 0);
  sqlite3_str_appendf(&name, "%.*s (", KEY_NAME_BYTES, pKey->pFrom->zName);
  for(i=0; i<pKey->nCol && !name.accError; i++){
    sqlite3_str_appendf(&name, "%s%.*s", i ? ", " : "", KEY_NAME_BYTES, pKey->pFrom->aCol[pKey->aCol[i].iFrom].zCnName);
  }
  sqlite3_str_appendf(&name, ") REFERENCES %.*s", KEY_NAME_BYTES, pKey->zTo);
  sqlite3VdbeAddOp4(pParse->pVdbe, OP_FkCounter, pKey->isDeferred, nIncr, 0, sqlite3StrAccumFinish(&name), P4_TRANSIENT);
}

/* 0 if there is no memory. */
static CountedKey *addCountedKey(Violations *p, const char *zName){
  CountedKey *pKey = sqlite3MallocZero(sizeof(*pKey) + strlen(zName) + 1);
  if( pKey==0 ) return 0;
  strcpy(pKey->zName, zName);
  pKey->pNext = p->pKeys;
  p->pKeys = pKey;
  return sqlite3HashInsert(&p->byName, pKey->zName, pKey) ? 0 : pKey;
}

static i64 immediateViolations(const Violations *p, const CountedKey *pKey){
  return pKey->iStatement==p->iStatement ? pKey->nImmediate : 0;
}

static int countDeferred(sqlite3 *db, CountedKey *pKey, int nIncr){
  Violations *p = db->pViolations;
  if( pKey->iUndo<p->nSaved || pKey->iUndo>=p->nUndo || p->aUndo[pKey->iUndo].pKey!=pKey ){
    p->aUndo = sqlite3ArrayAllocate(db, p->aUndo, sizeof(*p->aUndo), &p->nUndo, &pKey->iUndo);
    if( pKey->iUndo<0 ) return SQLITE_NOMEM;
    p->aUndo[pKey->iUndo].pKey = pKey;
    p->aUndo[pKey->iUndo].nDeferred = pKey->nDeferred;
  }
  pKey->nDeferred += nIncr;
  return SQLITE_OK;
}

/* Called for each OP_FkCounter. One without a name precedes the check of DROP TABLE. */
static int countViolation(Vdbe *v, const VdbeOp *pOp){
  sqlite3 *db = v->db;
  Violations *p = db->pViolations;
  CountedKey *pKey;
  /* The key may belong to a table that a restricted caller must not know of. */
  if( db==rls.db ) return SQLITE_OK;
  if( pOp->p4.z==0 ){
    blameKey(v);
    return SQLITE_OK;
  }
  if( p==0 && (p = db->pViolations = sqlite3MallocZero(sizeof(*p)))==0 ) return SQLITE_NOMEM;
  {
    METER_FREE(db);                   /* which keys are known depends on the entries that share the transaction */
    pKey = sqlite3HashFind(&p->byName, pOp->p4.z);
    if( pKey==0 && p->byName.count<COUNTED_KEYS_MAX && (pKey = addCountedKey(p, pOp->p4.z))==0 ) return SQLITE_NOMEM;
  }
  if( pOp->p2==0 ) p->pFailed = pKey;
  if( pOp->p2==0 || pKey==0 ) return SQLITE_OK;
  if( pOp->p1 || (db->flags & SQLITE_DeferFKs) ) return countDeferred(db, pKey, pOp->p2);
  pKey->nImmediate = immediateViolations(p, pKey) + pOp->p2;
  pKey->iStatement = p->iStatement;
  return SQLITE_OK;
}

/* Called when a statement or a commit fails because of SQLite's count. */
static void blameKey(Vdbe *v){
  Violations *p = v->db->pViolations;
  const int isDeferred = v->nFkConstraint==0;
  const i64 nCounted = isDeferred ? v->db->nDeferredCons + v->db->nDeferredImmCons : v->nFkConstraint;
  i64 nTotal = 0;
  CountedKey *pKey;
  if( p==0 ) return;
  for(pKey=p->pKeys; pKey; pKey=pKey->pNext){
    const i64 n = isDeferred ? pKey->nDeferred : immediateViolations(p, pKey);
    if( n>0 ) p->pFailed = pKey;
    nTotal += n;
  }
  /* No name is better than a wrong one. PRAGMA defer_foreign_keys, for one, resets the count. */
  if( nCounted<=0 || nTotal!=nCounted ) p->pFailed = 0;
}

/* Called when a caller's statement starts. */
static void startViolations(Vdbe *v){
  Violations *p = v->db->pViolations;
  if( p==0 || v->db->nVdbeWrite>0 ) return;
  p->pFailed = 0;
  p->iStatement++;
  if( v->db->autoCommit ) freeViolations(v->db);
}

static int saveViolations(sqlite3 *db){
  Violations *p = db->pViolations;
  return p ? (p->nSaved = p->nUndo) : 0;
}

static void restoreViolations(sqlite3 *db, int nSaved){
  Violations *p = db->pViolations;
  SINCE_9(forgetUndoneChildren(db));
  if( p==0 ) return;
  assert( nSaved<=p->nUndo );
  for(p->nSaved=nSaved; p->nUndo>nSaved; ){
    p->nUndo--;
    p->aUndo[p->nUndo].pKey->nDeferred = p->aUndo[p->nUndo].nDeferred;
  }
}

static void freeViolations(sqlite3 *db){
  Violations *p = db->pViolations;
  if( p==0 ) return;
  sqlite3HashClear(&p->byName);
  while( p->pKeys ){
    CountedKey *pKey = p->pKeys;
    p->pKeys = pKey->pNext;
    sqlite3_free(pKey);
  }
  sqlite3DbFree(db, p->aUndo);
  sqlite3_free(p);
  db->pViolations = 0;
}

/* The key behind the last statement's SQLITE_CONSTRAINT_FOREIGNKEY, or 0. */
const char *debros_failed_key(sqlite3 *db){
  return db->pViolations && db->pViolations->pFailed ? db->pViolations->pFailed->zName : 0;
}
