-- The write's UNION must not change how the view's columns are named.
-- setup {"paths":["unawaited","cold"]}
-- request {}
CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT);
CREATE TABLE l(x);
INSERT INTO t VALUES(1,'a');
CREATE VIEW v AS SELECT rowid, name FROM t UNION SELECT 2, 'b' ORDER BY name COLLATE nocase;
-- request {}
INSERT INTO l VALUES(0);
-- request {"as":"read"}
SELECT * FROM v;
-- request {}
INSERT INTO l SELECT id FROM v UNION SELECT 9;
