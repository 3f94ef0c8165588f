-- A replica that connected the R*Tree meanwhile also listed the scan of its constructor, and stored another result.
-- setup {"paths":["cold"]}
-- request {}
CREATE TABLE t0 (a);
CREATE VIRTUAL TABLE x0 USING rtree_i32(id, a, b);
ANALYZE;
-- request {}
SELECT * FROM x0;
-- request {}
SELECT debros_rule_scans('t0', 'read', 'a IN (SELECT a FROM x0)');
