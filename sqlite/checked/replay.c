/*
** Replays traces natively, under AddressSanitizer, which does not work in standalone WebAssembly. A trace has the calls
** into one instance of SQLite, as test/checked-sqlite-trace.cjs recorded them. Each runs in a process of its own.
**
** A line has fields separated by tabs, in which %XX stands for a byte:
**
**   FUNCTION argument… result      A call. Handles are the addresses that they had in WebAssembly
**   result FUNCTION value          What a callback that was given to FUNCTION returns during the next call
**   image offset hex               How the database that is opened next differs from the one that was opened last
**   image_size bytes
**
** A replay can take another path than the recording: the clock stands still, the writes of other threads are missing, and
** pointers are wider. Results that differ are only counted, and calls on statements that do not exist here are skipped.
*/
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

/* Shared by all processes. replay.ts makes SQLite mark the first two. */
static struct {
  unsigned char aOpcode[256];
  unsigned char aRule[1024];
  long nCall, nStatement, nDifferent;
} *reached;

#include "../sqlite.c"

/*** Files, as in src/sql/sqlite/memory-vfs.ts ***/

typedef struct Bytes {
  u8 *a;
  i64 n, nAlloc;
} Bytes;

typedef struct File {
  sqlite3_file base;
  Bytes *pBytes;                      /* &database or &own */
  Bytes own;
  int isJournal;
} File;

static Bytes image, database;

static void bytesResize(Bytes *p, i64 n){
  if( n>p->nAlloc ) p->a = realloc(p->a, p->nAlloc = 2*n);
  if( n>p->n ) memset(&p->a[p->n], 0, n - p->n);
  p->n = n;
}

static void bytesWrite(Bytes *p, const void *from, i64 n, i64 offset){
  bytesResize(p, MAX(p->n, offset+n));
  if( n>0 ) memcpy(&p->a[offset], from, n);
}

static int fileClose(sqlite3_file *pFile){
  free(((File*)pFile)->own.a);
  return SQLITE_OK;
}

static int fileRead(sqlite3_file *pFile, void *to, int n, i64 offset){
  const Bytes *p = ((File*)pFile)->pBytes;
  i64 nFound = MAX(0, MIN(n, p->n - offset));
  memset(to, 0, n);
  if( nFound>0 ) memcpy(to, &p->a[offset], nFound);
  return nFound==n ? SQLITE_OK : SQLITE_IOERR_SHORT_READ;
}

static int fileWrite(sqlite3_file *pFile, const void *from, int n, i64 offset){
  File *p = (File*)pFile;
  if( p->isJournal && offset==0 && n>=16 && *(const u8*)from==aJournalMagic[0] ){
    p->pBytes->n = 0;
    debros_take_back(sqlite3Get4byte((const u8*)from + 12));
  }
  bytesWrite(p->pBytes, from, n, offset);
  return SQLITE_OK;
}

static int fileTruncate(sqlite3_file *pFile, i64 n){
  bytesResize(((File*)pFile)->pBytes, n);
  return SQLITE_OK;
}

static int fileSize(sqlite3_file *pFile, i64 *pSize){
  *pSize = ((File*)pFile)->pBytes->n;
  return SQLITE_OK;
}

static int fileIgnore(sqlite3_file *pFile, int flags){ return SQLITE_OK; }
static int fileIsReserved(sqlite3_file *pFile, int *pResult){ return *pResult = 0; }
static int fileControl(sqlite3_file *pFile, int op, void *p){ return SQLITE_NOTFOUND; }
static int fileSectorSize(sqlite3_file *pFile){ return 4096; }
static int fileTraits(sqlite3_file *pFile){ return 0; }

static int vfsOpen(sqlite3_vfs *pVfs, const char *zName, sqlite3_file *pFile, int flags, int *pFlags){
  static const sqlite3_io_methods methods = {
    1, fileClose, fileRead, fileWrite, fileTruncate, fileIgnore, fileSize, fileIgnore, fileIgnore, fileIsReserved,
    fileControl, fileSectorSize, fileTraits,
  };
  File *p = memset(pFile, 0, sizeof(File));
  int isDatabase = zName && strcmp(zName, "db")==0;
  p->isJournal = zName && strcmp(zName, "db-journal")==0;
  if( zName && !isDatabase && !p->isJournal ) return SQLITE_CANTOPEN;
  p->base.pMethods = &methods;
  p->pBytes = isDatabase ? &database : &p->own;
  if( pFlags ) *pFlags = flags;
  return SQLITE_OK;
}

static int vfsDelete(sqlite3_vfs *pVfs, const char *zName, int syncs){ return SQLITE_OK; }
static int vfsAccess(sqlite3_vfs *pVfs, const char *zName, int flags, int *pResult){ return *pResult = 0; }

static int vfsFullName(sqlite3_vfs *pVfs, const char *zName, int n, char *zFull){
  return snprintf(zFull, n, "%s", zName)<n ? SQLITE_OK : SQLITE_CANTOPEN;
}

static int vfsRandomness(sqlite3_vfs *pVfs, int n, char *to){
  memset(to, 0xa7, n);
  return n;
}

static int vfsTime(sqlite3_vfs *pVfs, i64 *pTime){
  *pTime = 212760216000000LL;         /* 2030 */
  return SQLITE_OK;
}

static void vfsInstall(void){
  sqlite3_vfs *p = sqlite3_vfs_find(0);
  p->szOsFile = sizeof(File);
  p->xOpen = vfsOpen;
  p->xDelete = vfsDelete;
  p->xAccess = vfsAccess;
  p->xFullPathname = vfsFullName;
  p->xRandomness = vfsRandomness;
  p->xCurrentTimeInt64 = vfsTime;
}

/*** The current line ***/

#define FIELDS_MAX 8

static struct {
  const char *zFile;
  long number;
  int nField;
  char *azField[FIELDS_MAX];          /* Each has its own allocation, so that reading beyond it is found */
  int anByte[FIELDS_MAX];
} line;

static int byteOfHex(const char *z){
  return sqlite3HexToInt(z[0])<<4 | sqlite3HexToInt(z[1]);
}

static void lineSplit(char *z){
  char *zField;
  while( line.nField>0 ) free(line.azField[--line.nField]);
  z[strcspn(z, "\n")] = 0;
  while( line.nField<FIELDS_MAX && (zField = strsep(&z, "\t"))!=0 ){
    const char *zFrom = zField;
    int n = 0;
    while( *zFrom ){
      int isEscape = zFrom[0]=='%' && zFrom[1] && zFrom[2];
      zField[n++] = isEscape ? byteOfHex(zFrom+1) : *zFrom;
      zFrom += isEscape ? 3 : 1;
    }
    line.azField[line.nField] = memcpy(calloc(n+1, 1), zField, n);
    line.anByte[line.nField++] = n;
  }
}

static void lineFail(const char *zProblem){
  fprintf(stderr, "%s:%ld: %s\n", line.zFile, line.number, zProblem);
  exit(1);
}

static char *textAt(int i){
  if( i>=line.nField ) lineFail("a field is missing");
  return line.azField[i];
}

static i64 integerAt(int i){ return strtoll(textAt(i), 0, 10); }
static double realAt(int i){ return strtod(textAt(i), 0); }
static int lineIs(const char *zName){ return strcmp(textAt(0), zName)==0; }

/* Called by AddressSanitizer before each report, also for a failed assertion. */
void __asan_on_error(void){
  fprintf(stderr, "%s:%ld: failed in %s\n", line.zFile, line.number, line.nField ? line.azField[0] : "the driver");
}

const char *__asan_default_options(void){
  return "handle_abort=1:allocator_may_return_null=1:max_allocation_size_mb=2048:detect_stack_use_after_return=1";
}

/*** Handles ***/

typedef struct Handle {
  struct Handle *pNext;
  i64 recorded;
  void *p;
} Handle;

static Handle *pHandles;

static Handle **handleFind(int iField){
  i64 recorded = integerAt(iField);
  Handle **pp = &pHandles;
  while( *pp && (*pp)->recorded!=recorded ) pp = &(*pp)->pNext;
  return pp;
}

static void handleAdd(int iField, void *p){
  Handle *pNew = malloc(sizeof(*pNew));
  *pNew = (Handle){pHandles, integerAt(iField), p};
  pHandles = pNew;
}

static void handleRemove(int iField){
  Handle **pp = handleFind(iField), *p = *pp;
  *pp = p->pNext;
  free(p);
}

/*** Callbacks ***/

enum { CALLBACK_FUNCTION, CALLBACK_JUDGE, CALLBACK_WATCH, CALLBACK_DEVICE, CALLBACK_CLOCK, CALLBACKS };
static const char *const azInstaller[CALLBACKS] = {
  "sqlite3_create_function_v2", "debros_authorize", "debros_watch", "debros_device_mode", "debros_meter_begin",
};

/* The recorded results for the current call. */
static struct {
  Bytes texts;                        /* Each has its length before it, and a NUL after it */
  i64 offset;
  int nMissing;
} aResults[CALLBACKS];

static void resultAdd(void){
  for(int i=0; i<CALLBACKS; i++){
    Bytes *p = &aResults[i].texts;
    if( strcmp(textAt(1), azInstaller[i])!=0 ) continue;
    bytesWrite(p, &line.anByte[2], sizeof(int), p->n);
    bytesWrite(p, textAt(2), line.anByte[2]+1, p->n);
  }
}

/* 0 if none is left. */
static const char *resultNext(int callback, int *pnByte){
  const u8 *p;
  if( aResults[callback].offset==aResults[callback].texts.n ){
    aResults[callback].nMissing++;
    return 0;
  }
  p = &aResults[callback].texts.a[aResults[callback].offset];
  memcpy(pnByte, p, sizeof(int));
  aResults[callback].offset += sizeof(int) + *pnByte + 1;
  return (const char*)p + sizeof(int);
}

static int resultNextInteger(int callback, int otherwise){
  int n;
  const char *z = resultNext(callback, &n);
  return z ? atoi(z) : otherwise;
}

/* Reads what JavaScript would, so that AddressSanitizer checks it. */
static void touch(const void *p, i64 n){
  static volatile u8 last;
  while( n-- > 0 ) last = ((const u8*)p)[n];
}

static void touchText(const char *z){
  if( z ) touch(z, strlen(z)+1);
}

/* caller() and claim(). The first letter of a result is its type. */
static void onFunction(sqlite3_context *pCtx, int nArg, sqlite3_value **apArg){
  int n;
  const char *z = resultNext(CALLBACK_FUNCTION, &n);
  for(int i=0; i<nArg; i++) touchText((const char*)sqlite3_value_text(apArg[i]));
  if( z && z[0]=='t' ) sqlite3_result_text(pCtx, z+1, n-1, SQLITE_TRANSIENT);
  if( z && z[0]=='i' ) sqlite3_result_int64(pCtx, strtoll(z+1, 0, 10));
  if( z && z[0]=='d' ) sqlite3_result_double(pCtx, strtod(z+1, 0));
}

static int onJudge(int action, const char *a, const char *b, const char *zDb){
  touchText(a);
  touchText(b);
  return resultNextInteger(CALLBACK_JUDGE, SQLITE_OK);
}

static int onTable(Table *pTab, const char *zName, int nCol){
  touchText(zName);
  for(int i=0; i<nCol; i++) touchText(debros_column(pTab, i));
  return resultNextInteger(CALLBACK_WATCH, 1);
}

static void onChange(int op, int table, const u8 *bytes, int length, int textLength){
  touch(bytes, length);
}

static int onDeviceRow(int event, u32 key, u32 row, const char *zKey, const char *zFrom){
  touchText(zKey);
  touchText(zFrom);
  return resultNextInteger(CALLBACK_DEVICE, 0);
}

/* A read may take a little longer than it did, but it must end. */
static int onClock(int unused){
  return resultNextInteger(CALLBACK_CLOCK, aResults[CALLBACK_CLOCK].nMissing>1000);
}

static int onProgress(void *pnLeft){
  return --*(i64*)pnLeft<0;
}

/*** Calls ***/

/* Compares a result code with the last field. */
static void compare(int rc){
  if( rc==integerAt(line.nField-1) ) return;
  reached->nDifferent++;
  if( getenv("REPLAY_DIFFERENCES") ) printf("%s:%ld: %s returns %d\n", line.zFile, line.number, textAt(0), rc);
}

static void replayPrepare(sqlite3 *db){
  sqlite3_stmt *pStmt;
  compare(sqlite3_prepare_v2(db, textAt(2), line.anByte[2]+1, &pStmt, 0));
  touchText(sqlite3_errmsg(db));
  reached->nStatement++;
  if( pStmt && integerAt(3) ) handleAdd(3, pStmt);
  else sqlite3_finalize(pStmt);
}

static void replayStep(sqlite3_stmt *pStmt){
  int rc = sqlite3_step(pStmt);
  compare(rc);
  touchText(sqlite3_errmsg(sqlite3_db_handle(pStmt)));
  for(int i=0; rc==SQLITE_ROW && i<sqlite3_column_count(pStmt); i++){
    const Mem *p = &((Vdbe*)pStmt)->pResultRow[i];
    if( p->flags & (MEM_Str|MEM_Blob) ) touch(p->z, p->n);
  }
}

/* The calls whose first argument is a connection or a statement. */
static void replayOnHandle(void *p){
  static i64 nStepLeft;
  if( lineIs("sqlite3_step") ) replayStep(p);
  else if( lineIs("sqlite3_reset") ) sqlite3_reset(p);
  else if( lineIs("sqlite3_clear_bindings") ) sqlite3_clear_bindings(p);
  else if( lineIs("sqlite3_prepare_v2") ) replayPrepare(p);
  else if( lineIs("sqlite3_finalize") ) sqlite3_finalize(p), handleRemove(1);
  else if( lineIs("sqlite3_close_v2") ) sqlite3_close_v2(p), handleRemove(1);
  else if( lineIs("sqlite3_bind_int") || lineIs("sqlite3_bind_int64") ) sqlite3_bind_int64(p, integerAt(2), integerAt(3));
  else if( lineIs("debros_bind_integer") ) debros_bind_integer(p, integerAt(2), realAt(3));
  else if( lineIs("sqlite3_bind_double") ) sqlite3_bind_double(p, integerAt(2), realAt(3));
  else if( lineIs("sqlite3_bind_text") ) sqlite3_bind_text(p, integerAt(2), textAt(3), line.anByte[3], SQLITE_TRANSIENT);
  else if( lineIs("sqlite3_bind_blob") ) sqlite3_bind_blob(p, integerAt(2), textAt(3), line.anByte[3], SQLITE_TRANSIENT);
  else if( lineIs("sqlite3_limit") ) sqlite3_limit(p, integerAt(2), integerAt(3));
  else if( lineIs("sqlite3_progress_handler") ){
    nStepLeft = integerAt(3);
    sqlite3_progress_handler(p, integerAt(2), onProgress, &nStepLeft);
  }else if( lineIs("sqlite3_create_function_v2") ){
    sqlite3_create_function(p, textAt(2), integerAt(3), integerAt(4), 0, onFunction, 0, 0);
  }else if( lineIs("debros_watch") ){
    debros_watch(p, onTable, integerAt(3) ? onChange : 0, integerAt(4), integerAt(5));
  }else if( lineIs("debros_meter_enter") ) debros_meter_enter(p);
  else if( lineIs("debros_meter_leave") ) compare(debros_meter_leave(p));
  else if( lineIs("debros_set_counters") ) debros_set_counters(p, (const i64*)textAt(2));
  else if( lineIs("debros_authorize") ) debros_authorize(p, integerAt(2) ? onJudge : 0);
  else if( lineIs("debros_foreign_keys") ) debros_foreign_keys(p, integerAt(2));
  else if( lineIs("debros_safe_drops") ) debros_safe_drops(p, integerAt(2));
  else if( lineIs("debros_keep_children") ) debros_keep_children(p, integerAt(2));
  else if( lineIs("debros_keys_if_empty") ) debros_keys_if_empty(p, integerAt(2));
  else if( lineIs("debros_list_without_columns") ) debros_list_without_columns(p, integerAt(2));
  else if( lineIs("debros_keeps_changes") ) compare(debros_keeps_changes(p));
  else if( lineIs("debros_changed_at") ) debros_changed_at(p, integerAt(2));
  else if( lineIs("debros_bypasses_caches") ) compare(debros_bypasses_caches(p));
  else if( lineIs("debros_restrict") ) debros_restrict(p);
  else if( lineIs("debros_pin_rule") ) touchText(debros_pin_rule(p, textAt(2), integerAt(3), textAt(4)));
  else if( lineIs("debros_device_mode") ) debros_device_mode(p, integerAt(2), onDeviceRow);
  else lineFail("unknown function");
}

static void replayCall(void){
  if( lineIs("sqlite3_open") ){
    sqlite3 *db;
    database.n = 0;
    bytesWrite(&database, image.a, image.n, 0);
    compare(sqlite3_open(textAt(1), &db));
    handleAdd(2, db);
  }else if( lineIs("debros_meter_begin") ){
    debros_meter_begin(realAt(1), realAt(2), realAt(3), realAt(4), integerAt(5) ? onClock : 0);
  }else if( lineIs("debros_seed") ) debros_seed((const u32*)textAt(1));
  else if( lineIs("debros_draw_keys") ) debros_draw_keys((const u32*)textAt(1));
  else if( lineIs("debros_expect_schema") ) debros_expect_schema(integerAt(1));
  else if( lineIs("debros_restrict") && integerAt(1)==0 ) debros_restrict(0);
  else if( lineIs("debros_add_rule") ) debros_add_rule(textAt(1), integerAt(2), textAt(3));
  else if( lineIs("debros_trust") ) debros_trust(integerAt(1));
  else if( lineIs("debros_verify") ) compare(debros_verify()), touchText(debros_denial());
  else if( lineIs("debros_new_statement") ) debros_new_statement();
  else if( lineIs("debros_device_clear") ) debros_device_clear();
  else if( lineIs("debros_device_add") ) debros_device_add(textAt(1), textAt(2), integerAt(3));
  else if( *handleFind(1) ) replayOnHandle((*handleFind(1))->p);
  for(int i=0; i<CALLBACKS; i++) aResults[i].texts.n = aResults[i].offset = aResults[i].nMissing = 0;
  reached->nCall++;
}

static void replayImage(void){
  char *z = textAt(2);
  int n = line.anByte[2]/2;
  for(int i=0; i<n; i++) z[i] = byteOfHex(&z[2*i]);
  bytesWrite(&image, z, n, integerAt(1));
}

static void replayFile(const char *zFile){
  FILE *pFile = fopen(line.zFile = zFile, "r");
  char *z = 0;
  size_t size;
  if( pFile==0 ) lineFail("cannot open the trace");
  vfsInstall();
  while( getline(&z, &size, pFile)>0 ){
    line.number++;
    lineSplit(z);
    if( lineIs("result") ) resultAdd();
    else if( lineIs("image") ) replayImage();
    else if( lineIs("image_size") ) bytesResize(&image, integerAt(1));
    else replayCall();
  }
  free(z);
  fclose(pFile);
}

static void printUnreached(void){
  printf("Opcodes that never ran:");
  for(int i=0; i<=OP_Abortable; i++){
    if( !reached->aOpcode[i] ) printf(" %s", sqlite3OpcodeName(i));
  }
  printf("\nGrammar rules that were never reduced:\n");
  for(int i=0; i<YYNRULE_WITH_ACTION; i++){
    if( !reached->aRule[i] ) printf("  %s\n", yyRuleName[i]);
  }
}

/* Reads the paths of traces from its input, one on each line. */
int main(int argc, char **argv){
  char zFile[4096];
  int nTrace = 0, nFailed = 0;
  _Static_assert(YYNRULE<=sizeof(reached->aRule), "each rule has a mark");
  reached = mmap(0, sizeof(*reached), PROT_READ|PROT_WRITE, MAP_SHARED|MAP_ANONYMOUS, -1, 0);
  setvbuf(stdin, 0, _IONBF, 0);       /* a child must not share buffered input or output */
  setvbuf(stdout, 0, _IONBF, 0);
  while( fgets(zFile, sizeof(zFile), stdin) ){
    int status = 1;
    pid_t child;
    zFile[strcspn(zFile, "\n")] = 0;
    if( (child = fork())==0 ){
      replayFile(zFile);
      exit(0);
    }
    if( child>0 ) waitpid(child, &status, 0);
    if( status!=0 ) printf("FAILED %s\n", zFile);
    nFailed += status!=0;
    nTrace++;
  }
  if( argc>1 && strcmp(argv[1], "--coverage")==0 ) printUnreached();
  printf("%d traces, %d failed: %ld calls, %ld statements compiled, %ld results differ from the recording\n",
         nTrace, nFailed, reached->nCall, reached->nStatement, reached->nDifferent);
  return nFailed>0;
}
