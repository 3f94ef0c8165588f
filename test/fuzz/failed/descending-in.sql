-- SQLite 3.54.1 compares a row value that has a NULL with only one row of a descending index, and fails an assertion.
-- setup {"paths":[],"reference":"visible rows"}
-- request {}
CREATE TABLE t0 (a PRIMARY KEY DESC, b) WITHOUT ROWID;
INSERT INTO t0 VALUES (1, 1), (2, 2), (3, 3);
REPLACE INTO debros_rules VALUES ('t0', 'read', 'b > 0');
-- request {"caller":{"id":"a"},"as":"read"}
SELECT (NULL, 2) NOT IN t0;
