/*
** SQLite as debros compiles it: the amalgamation and the functions in helpers.c, as one file, without an operating
** system. Files, time and entropy come from a VFS in JavaScript (src/sql/sqlite/memory-vfs.ts), and local time is UTC,
** because replicas in different time zones must agree.
*/
#include <math.h>
#include <time.h>

/* As in later versions of the C library, which sql.js 1.16 was linked with: not a number, rather than a wrong one. */
static double notBelowZero(double x){
  return x<0 ? NAN : acosh(x);
}
#define acosh notBelowZero

static struct tm *utcTime(const time_t *t);
#define localtime utcTime

/* `PRAGMA compile_options` can be stored, so it must not depend on our compiler. This is what sql.js 1.16 says. */
#undef __clang_major__
#undef __clang_minor__
#undef __clang_patchlevel__
#define __clang_major__ 24
#define __clang_minor__ 0
#define __clang_patchlevel__ 0

#ifdef SQLITE_ENABLE_PREUPDATE_HOOK
/* Called by OP_NewRowid, see builds.ts. Both are in helpers.c. */
static int drawsKeys;
static int drawKey(void *pVdbe, void *pOp, void *pCursor, long long *pKey);
#endif

/* Code that released builds lack, in a function that they share with newer ones. */
#ifdef DEBROS_DETERMINISM
# define SINCE_7(code) code
#else
# define SINCE_7(code)
#endif
#ifdef DEBROS_DEFAULT_KEYS
# define SINCE_9(code) code
#else
# define SINCE_9(code)
#endif

#include "failures/failures.h"

#ifdef DEBROS_ROW_SECURITY
#include "row-security/row-security.h"
#endif

#ifdef DEBROS_METER
#include "meter/meter.h"
#endif

#ifdef DEBROS_DETERMINISM
#include "determinism/determinism.h"
#endif

#include "sqlite3.c"

static struct tm *utcTime(const time_t *t){
  static struct tm tm;
  DateTime x;
  memset(&x, 0, sizeof(x));
  x.iJD = (i64)*t*1000 + 210866760000000LL;
  x.validJD = 1;
  computeYMD_HMS(&x);
  tm.tm_year = x.Y - 1900;
  tm.tm_mon = x.M - 1;
  tm.tm_mday = x.D;
  tm.tm_hour = x.h;
  tm.tm_min = x.m;
  tm.tm_sec = (int)x.s;
  return &tm;
}

/* Without methods. JavaScript sets those it has. */
int sqlite3_os_init(void){
  static sqlite3_vfs vfs = {3, 8, 512, 0, "unix"};
  return sqlite3_vfs_register(&vfs, 1);
}

int sqlite3_os_end(void){
  return SQLITE_OK;
}

#ifdef __wasm__
/*
** Called by malloc. As Emscripten's own: grows by a fifth at a time, at most 96 MiB, so that JavaScript has to renew its
** views rarely.
*/
int emscripten_resize_heap(size_t size){
  const u64 page = 65536, most = 32768*page;
  const u64 old = __builtin_wasm_memory_size(0)*page;
  u64 part;
  if( size>most ) return 0;
  for(part=5; part<=20; part*=2){
    u64 wanted = MAX(size, MIN(old + old/part, size + 96*1024*1024ULL));
    wanted = MIN(most, (wanted+page-1)/page*page);
    if( __builtin_wasm_memory_grow(0, (wanted-old)/page)!=(size_t)-1 ) return 1;
  }
  return 0;
}
#endif

#include "helpers.c"

#ifdef DEBROS_ROW_SECURITY
#include "row-security/row-security.c"
#include "sync/device-writes.c"
#endif

#ifdef DEBROS_METER
#include "meter/meter.c"
#endif

#ifdef DEBROS_FAILURES
#include "failures/failures.c"
#endif

#ifdef DEBROS_LIBSQL
#include "libsql/settings.c"
#include "libsql/safe-drops.c"
#include "libsql/vectors.c"
#include "libsql/vector-search.c"
#endif

#ifdef DEBROS_RULE_PLANS
#include "row-security/rule-probes.c"
#include "row-security/rule-hints.c"
#ifdef DEBROS_DETERMINISM
#include "row-security/rule-costs.c"
#include "row-security/rule-skips.c"
#endif
#include "row-security/rule-scans.c"
#include "row-security/topics.c"
#endif

#ifdef DEBROS_DETERMINISM
#include "determinism/determinism.c"
#include "page-budget/page-budget.c"
#include "foreign-keys/adoption.c"
#include "foreign-keys/orphans.c"
#include "foreign-keys/violations.c"
#endif

#ifdef DEBROS_DEFAULT_KEYS
#include "foreign-keys/automatic-keys.c"
#include "foreign-keys/new-databases.c"
#include "foreign-keys/unenforced.c"
#endif
