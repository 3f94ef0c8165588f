import { expect, test } from 'vitest'
import { usersOfRowids } from '../../../src/sql/portable/index.ts'

const TRIGGER = 'CREATE TRIGGER x AFTER UPDATE OF a ON notes BEGIN'

test.each([
  ['CREATE VIEW v AS SELECT n.body FROM words JOIN notes AS n ON n.rowid = words.rowid', 'v', true],
  ['CREATE VIEW v AS SELECT 1 FROM words w, main.notes n WHERE n._rowid_ = w.rowid', 'v', true],
  ['CREATE VIEW v AS SELECT abs((oid)) FROM notes', 'v', true],
  ['id IN (SELECT rowid FROM notes WHERE owner = caller())', 'search', true],
  ['rowid IN (SELECT id FROM words)', 'notes', true],
  [`${TRIGGER} INSERT INTO words (rowid, body) VALUES (new.rowid, new.body); END`, 'notes', true],
  ["CREATE VIRTUAL TABLE words USING fts5(body, content='Notes')", 'words', true],
  ["CREATE VIRTUAL TABLE words USING fts5(body, content='notes', content_rowid='number')", 'words', false],
  ["CREATE VIRTUAL TABLE words USING fts5(body, content='')", 'words', false],
  [`${TRIGGER} INSERT INTO words (rowid, body) SELECT number, body FROM notes; END`, 'notes', false],
  [`${TRIGGER} DELETE FROM words WHERE rowid = old.number; END`, 'notes', false],
  ['number IN (SELECT rowid FROM words)', 'notes', false],
  ['CREATE VIEW v AS SELECT body FROM words JOIN notes ON notes.number = words.rowid', 'v', false],
  ["CREATE VIEW v AS SELECT 'rowid' FROM notes", 'v', false],
])('implicit rowids - %s', (sql, owner, isUsed) => {
  expect(usersOfRowids(['notes'], [{ what: 'it', owner, sql }]).has('notes')).toBe(isUsed)
})
