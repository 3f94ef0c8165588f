-- With captured changes, DELETE freed pages in another order than in the draft, so a migration could never commit.
-- setup {"paths":["cold"],"captures":true}
-- request {}
CREATE TABLE t0 (id INTEGER PRIMARY KEY, a UNIQUE);
WITH r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r LIMIT 300) INSERT INTO t0 SELECT n, randomblob(200) FROM r;
-- request {"as":"draft"}
DELETE FROM t0;
CREATE TABLE t1 (a UNIQUE, b UNIQUE);
SELECT * FROM sqlite_schema;
-- request {}
CREATE TABLE t2 (a, b AS (a + 1), c, PRIMARY KEY (c, a)) WITHOUT ROWID;
INSERT INTO t0 VALUES (4, 'a'), (9, 'b');
INSERT INTO t2 VALUES (1, 2), (3, 4);
-- request {}
-- Each row is still reported.
DELETE FROM t0;
DELETE FROM t2;
