/*
** DROP TABLE without the actions of foreign keys, so that rebuilding a table keeps its child rows. A transaction instead
** counts the orphans of each parent that it drops, and cannot commit if a new table in its place leaves more.
*/

/* A name that the transaction has dropped, or given to a table. ROLLBACK TO removes none, which only adds checks. */
typedef struct Parent {
  struct Parent *pNext;
  struct Parent *pFormer;             /* Its name before it was renamed */
  int isDropped;
  i64 nOrphan;                        /* When it was first dropped */
  char zName[];
} Parent;

void debros_safe_drops(sqlite3 *db, int isOn){
  db->hasSafeDrops = isOn;
}

static Parent *findParent(sqlite3 *db, const char *zName){
  Parent *p = db->pParents;
  while( p && sqlite3_stricmp(p->zName, zName)!=0 ) p = p->pNext;
  return p;
}

/* 0 if there is no memory. */
static Parent *addParent(sqlite3 *db, sqlite3_value *pName){
  const char *zName = (const char*)sqlite3_value_text(pName);
  Parent *p = zName ? findParent(db, zName) : 0;
  if( p || zName==0 || (p = sqlite3MallocZero(sizeof(*p) + strlen(zName) + 1))==0 ) return p;
  strcpy(p->zName, zName);
  p->pNext = db->pParents;
  return db->pParents = p;
}

static void forgetParents(sqlite3 *db){
  SINCE_7(db->hasWaitingChild = 0);
  while( db->pParents ){
    Parent *p = db->pParents;
    db->pParents = p->pNext;
    sqlite3_free(p);
  }
}

/* SQLite must not count the violations of such a key: refilling the parent would subtract orphans that it never added. */
static int isCheckedAtCommit(sqlite3 *db, FKey *pKey){
  Parent *p = pKey->pFrom->pSchema==db->aDb[0].pSchema ? findParent(db, pKey->zTo) : 0;
  return p && p->isDropped;
}

/*** Counting orphans ***/

/* 0 if there is no such column. */
static const char *parentColumnOf(FKey *pKey, Table *pParent, int i){
  const char *zName = pKey->aCol[i].zCol;
  Index *pPk;
  if( pParent==0 || !IsOrdinaryTable(pParent) ) return 0;
  if( zName ) return sqlite3ColumnIndex(pParent, zName)<0 ? 0 : zName;
  if( pParent->iPKey>=0 ) return pKey->nCol==1 ? pParent->aCol[pParent->iPKey].zCnName : 0;
  pPk = sqlite3PrimaryKeyIndex(pParent);
  return pPk && pPk->nKeyCol==pKey->nCol ? pParent->aCol[pPk->aiColumn[i]].zCnName : 0;
}

/* Unlike PRAGMA foreign_key_check, this needs no unique index, which some tools create later. */
static void appendOrphanQuery(sqlite3_str *pSql, FKey *pKey, Table *pParent){
  const Column *aCol = pKey->pFrom->aCol;
  int i, canMatch = 1;
  for(i=0; i<pKey->nCol; i++) canMatch &= parentColumnOf(pKey, pParent, i)!=0;
  sqlite3_str_appendf(pSql, "SELECT count(*) FROM main.\"%w\" AS c", pKey->pFrom->zName);
  if( canMatch ){
    sqlite3_str_appendf(pSql, " LEFT JOIN main.\"%w\" AS p ON 1", pParent->zName);
    for(i=0; i<pKey->nCol; i++){      /* with the parent's affinity and collation */
      sqlite3_str_appendf(pSql, " AND p.\"%w\" = +c.\"%w\"", parentColumnOf(pKey, pParent, i), aCol[pKey->aCol[i].iFrom].zCnName);
    }
    sqlite3_str_appendf(pSql, " WHERE p.\"%w\" ISNULL", parentColumnOf(pKey, pParent, 0));
  }
  for(i=0; i<pKey->nCol; i++){
    sqlite3_str_appendf(pSql, " %s c.\"%w\" NOTNULL", i || canMatch ? "AND" : "WHERE", aCol[pKey->aCol[i].iFrom].zCnName);
  }
  sqlite3_str_appendchar(pSql, 1, ';');
}

static int addCount(void *pnTotal, int nCol, char **azValue, char **azName){
  i64 n = 0;
  (void)nCol; (void)azName;
  sqlite3DecOrHexToI64(azValue[0], &n);
  *(i64*)pnTotal += n;
  return 0;
}

static int countOrphans(sqlite3 *db, const char *zParent, i64 *pnOrphan){
  sqlite3_str *pSql = sqlite3_str_new(0);
  FKey *pKey;
  int rc;
  for(pKey=sqlite3HashFind(&db->aDb[0].pSchema->fkeyHash, zParent); pKey; pKey=pKey->pNextTo){
    appendOrphanQuery(pSql, pKey, sqlite3FindTable(db, zParent, "main"));
  }
  *pnOrphan = 0;
  rc = sqlite3_str_errcode(pSql);
  if( rc==SQLITE_OK ) rc = sqlite3_exec(db, sqlite3_str_value(pSql), addCount, pnOrphan, 0);
  sqlite3_free(sqlite3_str_finish(pSql));
  return rc;
}

/*** Statements ***/

/* A SQL function, so that a statement that is only compiled leaves no trace. It gets a name, and the new one of a rename. */
static void noteParent(sqlite3_context *pCtx, int nArg, sqlite3_value **apArg){
  sqlite3 *db = sqlite3_context_db_handle(pCtx);
  Parent *p, *pNew;
  i64 nOrphan;
  int rc;
  assert( nArg==1 || nArg==2 );
  if( db->autoCommit ) return;
  if( (p = addParent(db, apArg[0]))==0 || (pNew = addParent(db, apArg[nArg-1]))==0 ){
    sqlite3_result_error_nomem(pCtx);
  }else if( nArg==2 ){
    pNew->pFormer = p;
    pNew->isDropped |= p->isDropped;
    pNew->nOrphan = MAX(pNew->nOrphan, p->nOrphan);
  }else if( !p->isDropped ){
    if( (rc = countOrphans(db, p->zName, &nOrphan))!=SQLITE_OK ){
      sqlite3_result_error_code(pCtx, rc);
      return;
    }
    p->isDropped = 1;
    p->nOrphan = nOrphan;
  }
}

/* Called for DROP TABLE, and with zNew for a rename. Returns 0 if the table is left to SQLite. */
static int codeParentChange(Parse *pParse, Table *pTab, const char *zNew){
  static FuncDef note = {-1, SQLITE_UTF8, 0, 0, noteParent, 0, 0, 0, "debros_note_parent", {0}};
  sqlite3 *db = pParse->db;
  int reg = pParse->nMem+1;
  if( !db->hasSafeDrops || !(db->flags & SQLITE_ForeignKeys) || sqlite3FkReferences(pTab)==0 ) return 0;
  if( pTab->pSchema!=db->aDb[0].pSchema ) return 0;
  pParse->nMem += 3;
  sqlite3VdbeLoadString(pParse->pVdbe, reg, pTab->zName);
  if( zNew ) sqlite3VdbeLoadString(pParse->pVdbe, reg+1, zNew);
  sqlite3VdbeAddFunctionCall(pParse, 0, reg, reg+2, zNew ? 2 : 1, &note, 0);
  return 1;
}

/* Called before a commit. As with a deferred key, a failure leaves the transaction open. */
static int checkParents(Vdbe *v){
  sqlite3 *db = v->db;
  char *zError = 0;
  Parent *p;
  int rc;
  if( db->pParents==0 || db->autoCommit ) return SQLITE_OK;
  rc = sqlite3Init(db, &zError);      /* ROLLBACK TO unloads the schema */
  sqlite3DbFree(db, zError);
  if( rc!=SQLITE_OK ) return v->rc = rc;
  for(p=db->pParents; p; p=p->pNext){
    int isRecreated = sqlite3FindTable(db, p->zName, "main")!=0;
    int isReplaced = p->pFormer && sqlite3FindTable(db, p->pFormer->zName, "main");
    i64 nOrphan;
    if( !p->isDropped || !(isRecreated || isReplaced) ) continue;
    if( (rc = countOrphans(db, p->zName, &nOrphan))!=SQLITE_OK ) return v->rc = rc;
    if( nOrphan<=p->nOrphan ) continue;
    rc = vdbeFkError(v);
    sqlite3VdbeError(v, isRecreated
      ? "FOREIGN KEY constraint failed: the new table %s lacks rows or a key that others refer to"
      : "FOREIGN KEY constraint failed: other tables now refer to %s; rename the new table instead of the old one", p->zName);
    return rc;
  }
  forgetParents(db);
  return SQLITE_OK;
}
