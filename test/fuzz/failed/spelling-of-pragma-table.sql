-- The error must not spell the table as an earlier statement did.
-- setup {"paths":["cold","no statement cache","unawaited"],"foreignKeys":true}
-- request {}
CREATE TABLE t(a);
-- request {}
INSERT INTO t SELECT 1 FROM PRAGMA_INDEX_list('t'), JSON_each('1');
-- request {}
INSERT INTO t SELECT 1 FROM json_each(1,2,3,4);
-- request {}
INSERT INTO t SELECT 1 FROM pragma_index_list(1,2,3,4);
