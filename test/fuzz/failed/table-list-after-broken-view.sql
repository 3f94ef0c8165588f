-- PRAGMA table_list must resolve the views that follow a broken one.
-- setup {"paths":["cold","no statement cache","unawaited"],"foreignKeys":true}
-- request {}
CREATE TABLE t(a);
CREATE VIEW a AS SELECT * FROM gone;
CREATE VIEW b AS SELECT 1 x;
CREATE VIEW c AS SELECT 1 x;
-- request {}
INSERT INTO t SELECT 1 FROM b,c;
-- request {}
INSERT INTO t SELECT name||ncol FROM pragma_table_list WHERE type='view' RETURNING a;
