-- Resolving a view suspends the authorizer, but a virtual table that it connects must have it.
-- setup {"paths": ["cold","no statement cache"]}
-- request {}
CREATE TABLE t (a);
CREATE VIEW v AS SELECT 1 AS rowid, 2 AS b;
CREATE VIRTUAL TABLE x USING fts4(content=v);
CREATE VIEW w AS SELECT * FROM x;
DROP VIEW v;
CREATE VIEW v AS SELECT 1 AS rowid, name AS b FROM pragma_table_info('t');
CREATE TABLE u(a);
CREATE TRIGGER tu AFTER INSERT ON u BEGIN SELECT * FROM w WHERE 0; END;
CREATE TRIGGER tt AFTER INSERT ON t BEGIN SELECT * FROM x WHERE 0; END;
INSERT INTO debros_rules (on_table,action,allow) VALUES ('u','insert','1');
INSERT INTO debros_rules (on_table,action,allow) VALUES ('t','insert','1');
-- request {"caller": {"id": "a"}}
INSERT INTO u VALUES (1);
-- request {"caller": {"id": "a"}}
INSERT INTO t VALUES (1);
