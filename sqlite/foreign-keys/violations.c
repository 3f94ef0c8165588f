/*
** Which foreign key has failed. SQLite has one count of violations for all keys. This journals the counts by key, and rolls
** the journal back wherever SQLite restores its count.
*/
typedef struct KeyName {
  struct KeyName *pNext;
  char z[];
} KeyName;

typedef struct Violation {
  KeyName *pKey;
  int isDeferred;
  i64 n;
} Violation;

typedef struct Violations {
  KeyName *pNames;
  KeyName *pFailed;
  Violation *a;
  int n;
  int nSaved;                         /* A rollback may return to these, so they must not change */
  int iStatement;                     /* The first of the caller's running statement */
} Violations;

/* An OP_FkCounter that names its key. With nIncr 0, it blames the key for an error that follows immediately. */
static void codeViolation(Parse *pParse, FKey *pKey, int nIncr){
  sqlite3 *db = pParse->db;
  char *z = sqlite3MPrintf(db, "%s (", pKey->pFrom->zName);
  int i;
  for(i=0; i<pKey->nCol; i++){
    z = sqlite3MPrintf(db, "%z%s%s", z, i ? ", " : "", pKey->pFrom->aCol[pKey->aCol[i].iFrom].zCnName);
  }
  z = sqlite3MPrintf(db, "%z) REFERENCES %s", z, pKey->zTo);
  sqlite3VdbeAddOp4(pParse->pVdbe, OP_FkCounter, pKey->isDeferred, nIncr, 0, z, P4_DYNAMIC);
}

/* 0 if there is no memory. */
static KeyName *keyNamed(Violations *p, const char *z){
  KeyName *pKey = p->pNames;
  while( pKey && strcmp(pKey->z, z)!=0 ) pKey = pKey->pNext;
  if( pKey || (pKey = sqlite3Malloc(sizeof(*pKey) + strlen(z) + 1))==0 ) return pKey;
  strcpy(pKey->z, z);
  pKey->pNext = p->pNames;
  return p->pNames = pKey;
}

/* Called for each OP_FkCounter. One without a name precedes the check of DROP TABLE. */
static int countViolation(Vdbe *v, const VdbeOp *pOp){
  sqlite3 *db = v->db;
  const int isDeferred = pOp->p1 || (db->flags & SQLITE_DeferFKs);
  Violations *p = db->pViolations;
  KeyName *pKey;
  int i;
  /* The key may belong to a table that a restricted caller must not know of. */
  if( db==rls.db ) return SQLITE_OK;
  if( pOp->p4.z==0 ){
    blameKey(v);
    return SQLITE_OK;
  }
  if( p==0 && (p = db->pViolations = sqlite3MallocZero(sizeof(*p)))==0 ) return SQLITE_NOMEM;
  if( (pKey = keyNamed(p, pOp->p4.z))==0 ) return SQLITE_NOMEM;
  if( pOp->p2==0 ){
    p->pFailed = pKey;
    return SQLITE_OK;
  }
  i = p->nSaved;
  while( i<p->n && (p->a[i].pKey!=pKey || p->a[i].isDeferred!=isDeferred) ) i++;
  if( i==p->n ){
    p->a = sqlite3ArrayAllocate(db, p->a, sizeof(*p->a), &p->n, &i);
    if( i<0 ) return SQLITE_NOMEM;
    p->a[i].pKey = pKey;
    p->a[i].isDeferred = isDeferred;
  }
  p->a[i].n += pOp->p2;
  return SQLITE_OK;
}

/* The statement's immediate violations, or the transaction's deferred ones. Of all keys if pKey is 0. */
static i64 violationsOf(const Violations *p, const KeyName *pKey, int isDeferred){
  i64 n = 0;
  int i;
  for(i=isDeferred ? 0 : p->iStatement; i<p->n; i++){
    if( p->a[i].isDeferred==isDeferred && (pKey==0 || p->a[i].pKey==pKey) ) n += p->a[i].n;
  }
  return n;
}

/* Called when a statement or a commit fails because of SQLite's count. */
static void blameKey(Vdbe *v){
  Violations *p = v->db->pViolations;
  const int isDeferred = v->nFkConstraint==0;
  const i64 nCounted = isDeferred ? v->db->nDeferredCons + v->db->nDeferredImmCons : v->nFkConstraint;
  KeyName *pKey;
  if( p==0 ) return;
  p->pFailed = 0;
  /* No name is better than a wrong one. PRAGMA defer_foreign_keys, for one, resets the count. */
  if( nCounted<=0 || violationsOf(p, 0, isDeferred)!=nCounted ) return;
  for(pKey=p->pNames; pKey; pKey=pKey->pNext){
    if( violationsOf(p, pKey, isDeferred)<=0 ) continue;
    if( p->pFailed==0 || strcmp(pKey->z, p->pFailed->z)<0 ) p->pFailed = pKey;
  }
}

/* Called when a caller's statement starts. */
static void startViolations(Vdbe *v){
  Violations *p = v->db->pViolations;
  if( p==0 || v->db->nVdbeWrite>0 ) return;
  p->pFailed = 0;
  p->iStatement = p->nSaved = p->n;
  if( v->db->autoCommit ) freeViolations(v->db);
}

static int saveViolations(sqlite3 *db){
  Violations *p = db->pViolations;
  return p ? (p->nSaved = p->n) : 0;
}

static void restoreViolations(sqlite3 *db, int nSaved){
  Violations *p = db->pViolations;
  if( p==0 ) return;
  assert( nSaved<=p->n );
  p->n = p->nSaved = nSaved;
}

static void freeViolations(sqlite3 *db){
  Violations *p = db->pViolations;
  if( p==0 ) return;
  while( p->pNames ){
    KeyName *pKey = p->pNames;
    p->pNames = pKey->pNext;
    sqlite3_free(pKey);
  }
  sqlite3DbFree(db, p->a);
  sqlite3_free(p);
  db->pViolations = 0;
}

/* The key behind the last statement's SQLITE_CONSTRAINT_FOREIGNKEY, or 0. */
const char *debros_failed_key(sqlite3 *db){
  return db->pViolations && db->pViolations->pFailed ? db->pViolations->pFailed->z : 0;
}
