/*
** A new database gets the setting debros_foreign_keys together with its header. So the setting shares the fate of the first
** write: it is gone if that is rolled back, and a `PRAGMA debros_foreign_keys = OFF` overwrites it.
*/

void debros_keys_if_empty(sqlite3 *db, int isOn){
  db->hasKeysIfEmpty = isOn;
}

/* Called when SQLite has filled in the header of an empty file, which may be a temporary one. */
static void initSettings(BtShared *pBt, u8 *aHeader){
  const Btree *pMain = pBt->db->aDb[0].pBt;
  if( pBt->db->hasKeysIfEmpty && pMain->pBt==pBt ) put4byte(&aHeader[36 + 4*FIRST_SETTING], 1);
}
