/*
** Keeps a connection's history out of results, and deep recursion out of the stack. determinism.ts says where SQLite calls
** this, and docs/internals/decisions/determinism.md lists all state that outlives a statement.
*/

/*
** SQLite limits each kind of nesting, but not their product: every level of a chain of views, generated columns or compound
** queries may have an expression of the greatest height. A stack overflow is a trap, and where it happens depends on how far
** V8 has optimized the code. So recursive functions share one budget, in units of at most 250 bytes of native
** stack. That makes half of a worker's, see STACK_MB in src/sql/threads/spawn-worker.ts.
*/
#define DEPTH_MAX 8000
/*
** A new connection goes deeper than a warm one, because it has yet to resolve views and to compile the statements of
** virtual tables. Up to this depth, it stays below DEPTH_MAX.
*/
#define DEPTH_WARM_MAX 2500

#define TOO_DEEP "expressions, queries, views and triggers are nested too deeply"

#define DEPTH_OF_EXPR 1
#define DEPTH_OF_SELECT 4
#define DEPTH_OF_TRIGGER 7
#define DEPTH_OF_CALL 100

struct sqlite3;
struct Parse;

static struct {
  struct sqlite3 *db;                 /* The connection that compiles or runs a statement. Walkers do not always know it */
  int used;
  int isExceeded;
} nesting;

static void nestingCheck(void);

static inline int nestingEnter(int units){
  if( __builtin_expect((nesting.used += units)>DEPTH_WARM_MAX, 0) ) nestingCheck();
  return units;
}

static inline void nestingLeave(const int *pUnits){
  nesting.used -= *pUnits;
}

/* Lasts until the function that uses it returns. */
#define NESTED(units) const int nestedUnits __attribute__((cleanup(nestingLeave))) = nestingEnter(units)

static void nestingBegin(struct sqlite3*);
static void forgiveNesting(struct Parse*);
static int ordinaryError(struct sqlite3*, int rc);

/* A view that a statement is expanding. Meanwhile, SQLite sets its number of columns to -1, to detect a cycle. */
typedef struct Expansion {
  struct Table *pTab;
  short nCol;
  struct Expansion *pOuter;
} Expansion;

static void swapColumnCounts(Expansion*);

/* Accepts double-quoted strings in between, even inside a rule. */
#define BEGIN_QUOTES(db) const u64 quotesOff = ~(db)->flags & SQLITE_DqsDML; (db)->flags |= quotesOff
#define END_QUOTES(db) (db)->flags &= ~quotesOff

/* WebAssembly leaves the sign of a computed NaN to the CPU. */
#define PLAIN_NAN(x) if( isnan(x) ) (x) = NAN
