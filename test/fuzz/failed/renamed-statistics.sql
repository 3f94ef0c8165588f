-- The statistics of the old name describe the index again, once a new table takes that name.
-- setup {"paths":["cold"],"reference":"stock"}
-- request {}
CREATE TABLE t0 (id PRIMARY KEY, a, b, c) WITHOUT ROWID;
CREATE INDEX i3 ON t0 (c);
INSERT INTO t0 (id, c) VALUES (1, 3), (2, 2), (3, 1);
-- request {}
ANALYZE;
-- request {}
ALTER TABLE t0 RENAME TO t2;
-- request {}
CREATE TABLE t0 (a, b);
