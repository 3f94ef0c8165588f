-- The rule of b connects x while a is being expanded, and the constructor of x reads a.
-- setup {"paths":["cold","unawaited"],"foreignKeys":true}
-- request {}
CREATE TABLE t(id INTEGER PRIMARY KEY, body);
CREATE TABLE l(x);
INSERT INTO t VALUES(1,'a');
CREATE VIEW b AS SELECT id, body FROM t;
CREATE VIEW a AS SELECT id AS rowid, body FROM b;
CREATE VIRTUAL TABLE x USING fts4(content=a);
INSERT INTO debros_rules (on_table,action,allow) VALUES ('l','insert','1'),('b','read','NOT EXISTS (SELECT 1 FROM x WHERE x MATCH ''spam'')');
-- request {"caller":{"id":"a"}}
INSERT INTO l SELECT body FROM b;
-- request {"caller":{"id":"a"}}
INSERT INTO l SELECT body FROM a;
