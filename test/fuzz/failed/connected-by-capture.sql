-- Capturing the new table must not connect the full-text table, which the draft has not done.
-- e
-- setup {"paths":[],"captures":true}
-- request {}
CREATE TABLE l(x);
CREATE VIRTUAL TABLE r USING rtree(id,a,b);
CREATE TABLE t(a);
CREATE VIRTUAL TABLE f USING fts4(content=t);
-- request {}
INSERT INTO l VALUES(0);
-- request {"as":"draft"}
CREATE TABLE n AS SELECT 1;
DROP TABLE t;
CREATE TABLE t(a,b);
INSERT INTO l SELECT name FROM pragma_table_info('f');
