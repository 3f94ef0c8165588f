/* The interface of failures.h to src/sql/sqlite/raw-connection.ts. */

double debros_change_clock(void){
  return (double)changeClock;
}

/* The time of the newest change of the main database that was not rolled back, or of the newest committed one. */
double debros_changed_at(sqlite3 *db, int isCommitted){
  return (double)(isCommitted ? MAIN_PAGER(db)->committedAt : MAIN_PAGER(db)->changedAt);
}
