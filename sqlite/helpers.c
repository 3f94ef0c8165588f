/*
** What debros needs of SQLite's inside, and no function of its interface offers. This file is compiled together with
** sqlite3.c, behind it.
*/

/* A statement's random numbers depend on these words only: ChaCha20's key (8), counter (1) and nonce (3). */
void debros_seed(const u32 *words){
  static const u32 constants[] = {0x61707865, 0x3320646e, 0x79622d32, 0x6b206574};
  memcpy(&wsdPrng.s[0], constants, sizeof(constants));
  memcpy(&wsdPrng.s[4], words, 12*sizeof(u32));
  wsdPrng.n = 0;
#ifdef SQLITE_ENABLE_PREUPDATE_HOOK
  drawsKeys = 0;
#endif
}

/* Reverts the last draw, which returned this word, as if it had not happened. */
void debros_take_back(u32 word){
  int rest = wsdPrng.n + (int)sizeof(word) - (int)sizeof(wsdPrng.out);
  if( rest<0 ){
    wsdPrng.n += sizeof(word);
    return;
  }
  /* The draw used the rest of one block, which was at its beginning, and continued with the next. */
  assert( rest<(int)sizeof(word) );
  memcpy(wsdPrng.out, &word, rest);
  wsdPrng.n = rest;
  wsdPrng.s[12]--;
}

/* last_insert_rowid(), changes() and total_changes(), which are replicated state. Valid until the next call. */
const i64 *debros_counters(sqlite3 *db){
  static i64 counters[3];
  counters[0] = db->lastRowid;
  counters[1] = db->nChange;
  counters[2] = db->nTotalChange;
  return counters;
}

void debros_set_counters(sqlite3 *db, const i64 *counters){
  db->lastRowid = counters[0];
  db->nChange = counters[1];
  db->nTotalChange = counters[2];
}

/* Whether a statement that has failed keeps what it did before, because of the conflict clause FAIL. Call this before
** the statement is reset. */
int debros_keeps_changes(sqlite3_stmt *pStmt){
  return ((Vdbe*)pStmt)->errorAction==OE_Fail;
}

/* 64-bit integers are bigints in JavaScript, which are slow. Most values are exact as doubles. */
int debros_bind_integer(sqlite3_stmt *pStmt, int index, double value){
  assert( value==(double)(i64)value );
  return sqlite3_bind_int64(pStmt, index, (i64)value);
}

#ifdef DEBROS_METER
/* Like PRAGMA foreign_keys, but also inside a transaction. Returns the previous setting. */
int debros_foreign_keys(sqlite3 *db, int isOn){
  int wasOn = (db->flags & SQLITE_ForeignKeys)!=0;
  sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, isOn, (int*)0);
  return wasOn;
}
#endif

/*
** Asks about what a statement does that may not be allowed, also inside a view or trigger that came with a file.
** Everything else, above all access to tables and columns, needs no call of JavaScript.
*/
typedef int (*Judge)(int action, const char *a, const char *b, const char *zDb);

static int authorize(void *judge, int action, const char *a, const char *b, const char *zDb, const char *zBy){
  (void)zBy;
  switch( action ){
    case SQLITE_ATTACH:
    case SQLITE_DETACH:
    case SQLITE_PRAGMA:
    case SQLITE_CREATE_TEMP_INDEX:
    case SQLITE_CREATE_TEMP_TABLE:
    case SQLITE_CREATE_TEMP_TRIGGER:
    case SQLITE_CREATE_TEMP_VIEW:
    case SQLITE_CREATE_VTABLE:
      break;
    case SQLITE_FUNCTION:
      if( sqlite3_stricmp(b, "fts3_tokenizer")!=0 ) return SQLITE_OK;
      break;
    case SQLITE_READ:
      if( a==0 || sqlite3_strnicmp(a, "pragma_", 7)!=0 ) return SQLITE_OK;
      break;
    default:
      return SQLITE_OK;
  }
  return ((Judge)judge)(action, a, b, zDb);
}

/* `judge` returns SQLITE_OK or SQLITE_DENY. 0: everything is allowed. */
void debros_authorize(sqlite3 *db, Judge judge){
  sqlite3_set_authorizer(db, judge ? authorize : 0, (void*)judge);
}

#ifdef SQLITE_ENABLE_PREUPDATE_HOOK
/*
** Reports each changed row of the main database as bytes, in the form of src/sql/changes/captured-changes.ts: the old
** and the new rowid, the values before, those after. Generated columns are left out.
*/
typedef struct Watch Watch;
struct Watch {
  /* Returns a positive number for a table, or 0 if its changes are not wanted */
  int (*identify)(Table *pTab, const char *zName, int nCol);
  /* `length` is -1 if the row is too large. `textLength` is the part of it that is text and blobs */
  void (*tell)(int op, int table, const u8 *bytes, int length, int textLength);
  int withValues;
  u32 textMax;
  int depthMin;                       /* 1 while only changes by triggers and foreign keys count */
};
static Watch watch;

/* The last table and what `identify` returned for it. Most changes are of the same table as the one before. */
static Table *pKnown;
static int known;
static int hasId;

static struct { u8 *bytes; u32 size, length, textLength; } row;

static u8 *grow(u32 count){
  if( row.length+count>row.size ){
    u32 size = MAX(2*row.size, row.length+count);
    u8 *bytes = realloc(row.bytes, size);
    if( bytes==0 ) return 0;
    row.bytes = bytes;
    row.size = size;
  }
  row.length += count;
  return &row.bytes[row.length-count];
}

static int putInteger(i64 value){
  u8 *to = grow(9);
  if( to==0 ) return SQLITE_NOMEM;
  to[0] = SQLITE_INTEGER;
  memcpy(&to[1], &value, 8);
  return SQLITE_OK;
}

static int putNull(void){
  u8 *to = grow(1);
  if( to==0 ) return SQLITE_NOMEM;
  to[0] = SQLITE_NULL;
  return SQLITE_OK;
}

static int putValue(sqlite3_value *pValue){
  int type = sqlite3_value_type(pValue);
  const void *bytes;
  u32 length;
  u8 *to;
  if( type==SQLITE_NULL ) return putNull();
  if( type==SQLITE_INTEGER ) return putInteger(sqlite3_value_int64(pValue));
  if( type==SQLITE_FLOAT ){
    double value = sqlite3_value_double(pValue);
    to = grow(9);
    if( to==0 ) return SQLITE_NOMEM;
    to[0] = type;
    memcpy(&to[1], &value, 8);
    return SQLITE_OK;
  }
  bytes = type==SQLITE_TEXT ? (const void*)sqlite3_value_text(pValue) : sqlite3_value_blob(pValue);
  length = sqlite3_value_bytes(pValue);
  if( bytes==0 && length>0 ) return SQLITE_NOMEM;
  row.textLength += length;
  if( row.textLength>watch.textMax ) return SQLITE_TOOBIG;
  to = grow(5+length);
  if( to==0 ) return SQLITE_NOMEM;
  to[0] = type;
  memcpy(&to[1], &length, 4);
  if( length>0 ) memcpy(&to[5], bytes, length);
  return SQLITE_OK;
}

static int putRow(sqlite3 *db, Table *pTab, int (*read)(sqlite3*, int, sqlite3_value**)){
  int i, rc = SQLITE_OK;
  for(i=0; i<pTab->nCol && rc==SQLITE_OK; i++){
    sqlite3_value *pValue;
    if( pTab->aCol[i].colFlags & COLFLAG_GENERATED ) continue;
    rc = read(db, i, &pValue);
    if( rc==SQLITE_OK ) rc = putValue(pValue);
  }
  return rc;
}

static void changed(void *p, sqlite3 *db, int op, const char *zDb, const char *zName, i64 iOld, i64 iNew){
  Table *pTab = db->pPreUpdate->pTab;
  int rc;
  (void)p;
  if( zDb!=db->aDb[0].zDbSName || (pTab->tabFlags & TF_Shadow) ) return;
  if( db->pPreUpdate->v->nFrame<watch.depthMin ) return;
  if( pTab!=pKnown ){
    known = watch.identify(pTab, zName, pTab->nCol);
    hasId = HasRowid(pTab) && sqlite3RowidAlias(pTab)!=0;
    pKnown = pTab;
  }
  if( known==0 ) return;
  row.length = row.textLength = 0;
  rc = op==SQLITE_INSERT || !hasId ? putNull() : putInteger(iOld);
  if( rc==SQLITE_OK ) rc = op==SQLITE_DELETE || !hasId ? putNull() : putInteger(iNew);
  if( watch.withValues ){
    if( rc==SQLITE_OK && op!=SQLITE_INSERT ) rc = putRow(db, pTab, sqlite3_preupdate_old);
    if( rc==SQLITE_OK && op!=SQLITE_DELETE ) rc = putRow(db, pTab, sqlite3_preupdate_new);
  }
  if( rc==SQLITE_NOMEM ){
    sqlite3OomFault(db);
    return;
  }
  watch.tell(op, known, row.bytes, rc==SQLITE_OK ? (int)row.length : -1, row.textLength);
}

/* 0 in place of the functions: nothing is reported. */
void debros_watch(sqlite3 *db, void *identify, void *tell, int withValues, u32 textMax){
  watch.identify = (int(*)(Table*, const char*, int))identify;
  watch.tell = (void(*)(int, int, const u8*, int, int))tell;
  watch.withValues = withValues;
  watch.textMax = textMax;
  watch.depthMin = 0;
  pKnown = 0;
  sqlite3_preupdate_hook(db, tell ? changed : 0, 0);
}

/*
** Call this before and after a statement that changes tables, because the last one may be gone. DROP TABLE may delete
** its rows one by one, which is not reported (`isDrop`), unlike what foreign keys do to other tables.
*/
void debros_expect_schema(int isDrop){
  pKnown = 0;
  watch.depthMin = isDrop;
}

/* The name of a column, or 0 if it is generated. */
const char *debros_column(Table *pTab, int i){
  assert( i>=0 && i<pTab->nCol );
  return pTab->aCol[i].colFlags & COLFLAG_GENERATED ? 0 : pTab->aCol[i].zCnName;
}

/*
** A SQL function. Whether the trigger that calls it runs because of the statement itself, and not because of another
** trigger or a foreign key.
*/
void debros_is_direct(sqlite3_context *pCtx, int nArg, sqlite3_value **apArg){
  (void)nArg;
  (void)apArg;
  sqlite3_result_int(pCtx, pCtx->pVdbe->nFrame<=1);
}

/*
** Keys that are the same wherever a statement runs, whatever the table contains. The default is the largest key plus one,
** which differs between a device that is offline and the cluster.
*/
#define DRAWN_KEY_MAX (((i64)1)<<52)
static u32 keySeed[16];

/*
** Call this after debros_seed(). Until its next call, each row that a statement itself inserts without its INTEGER PRIMARY
** KEY gets a random one. It depends on these words only, of which there are as many, and on how many such rows were before.
*/
void debros_draw_keys(const u32 *words){
  memcpy(&keySeed[0], wsdPrng.s, 4*sizeof(u32)); /* ChaCha20's constants */
  memcpy(&keySeed[4], words, 12*sizeof(u32));
  keySeed[12] = 0;                    /* counts rows */
  keySeed[15] ^= 1;                   /* so the words can be the same as for other values */
  drawsKeys = 1;
}

/* The table that an OP_NewRowid is for, which the OP_Insert with the same cursor names. 0: a temporary or internal one. */
static Table *tableOfNewRow(Vdbe *p, VdbeOp *pOp){
  VdbeOp *pEnd = &p->aOp[p->nOp];
  int cursor = pOp->p1;
  for(pOp++; pOp<pEnd; pOp++){
    if( pOp->opcode==OP_Insert && pOp->p1==cursor ) return pOp->p4type==P4_TABLE ? pOp->p4.pTab : 0;
  }
  return 0;
}

/* Leaves *pKey as it is if SQLite shall choose: in triggers, in tables of extensions, and for keys without a name. */
static int drawKey(void *pVdbe, void *pOp, void *pCursor, i64 *pKey){
  Vdbe *p = pVdbe;
  VdbeCursor *pC = pCursor;
  i64 drawn[8];
  Table *pTab;
  int i;
  assert( ((VdbeOp*)pOp)->opcode==OP_NewRowid && pC->eCurType==CURTYPE_BTREE );
  if( p->pFrame ) return SQLITE_OK;
  pTab = tableOfNewRow(p, pOp);
  if( pTab==0 || pTab->iPKey<0 || (pTab->tabFlags & TF_Shadow) ) return SQLITE_OK;
  /* Each row has a block, so that one whose key is taken does not change those of the next. */
  chacha_block((u32*)drawn, keySeed);
  keySeed[12]++;
  for(i=0; i<ArraySize(drawn); i++){
    i64 key = (drawn[i] & (DRAWN_KEY_MAX-1)) + 1;
    int res;
    int rc = sqlite3BtreeTableMoveto(pC->uc.pCursor, key, 0, &res);
    if( rc!=SQLITE_OK ) return rc;
    if( res!=0 ){
      *pKey = key;
      return SQLITE_OK;
    }
  }
  return SQLITE_OK;
}
#endif
