-- With captured changes, ANALYZE flushed the full-text table at commit but not in the draft, so it could never commit.
-- setup {"paths":[],"captures":true}
-- request {}
CREATE VIRTUAL TABLE x0 USING fts4(a, b);
ANALYZE;
-- request {"as":"draft"}
INSERT INTO x0 VALUES ('c abc a', 'a');
ANALYZE;
