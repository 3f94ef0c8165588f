-- The rule's error must not depend on which views have been resolved before.
-- setup {"paths": ["cold", "no statement cache"]}
-- request {}
CREATE TABLE t (a);
CREATE VIEW v AS SELECT 1 a;
CREATE VIEW w AS SELECT 1 a;
INSERT INTO debros_rules (on_table,action,allow) VALUES ('t','insert','EXISTS (SELECT 1 FROM v, w)');
-- request {}
DROP VIEW v;
DROP VIEW w;
CREATE VIEW v AS SELECT "one" a;
CREATE VIEW w AS SELECT "two" a;
-- request {"caller": {"id": "a"}}
SELECT * FROM v;
-- request {"caller": {"id": "a"}}
INSERT INTO t VALUES (1);
