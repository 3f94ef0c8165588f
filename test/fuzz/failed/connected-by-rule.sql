-- A rule rejects double-quoted strings, but a virtual table that it connects must accept them.
-- setup {"paths": ["cold", "no statement cache"]}
-- request {}
CREATE TABLE t (a);
CREATE TABLE d (id INTEGER PRIMARY KEY, body, state);
CREATE VIEW v AS SELECT id AS rowid, body FROM d WHERE state = 'live';
CREATE VIRTUAL TABLE x USING fts4(content=v);
CREATE TABLE u(a);
CREATE TRIGGER tu AFTER INSERT ON u BEGIN SELECT * FROM x; END;
INSERT INTO debros_rules (on_table,action,allow) VALUES ('u','insert','1');
INSERT INTO debros_rules (on_table,action,allow) VALUES ('t','insert','NOT EXISTS (SELECT 1 FROM x WHERE x MATCH ''spam'')');
-- request {}
DROP VIEW v;
CREATE VIEW v AS SELECT id AS rowid, body FROM d WHERE state = "live";
-- request {"caller": {"id": "a"}}
INSERT INTO u VALUES (1);
-- request {"caller": {"id": "a"}}
INSERT INTO t VALUES (1);
