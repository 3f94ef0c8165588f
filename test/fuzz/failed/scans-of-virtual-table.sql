-- A virtual table has no columns until it is connected, so only a warm replica could resolve a rule on it.
-- setup {"paths":["cold"]}
-- request {}
CREATE TABLE t0 (c);
CREATE VIRTUAL TABLE x0 USING rtree(id, a, b);
-- request {}
SELECT * FROM x0;
-- request {}
SELECT debros_rule_scans('x0', 'delete', 'EXISTS (SELECT 1 FROM t0 WHERE c = a)');
