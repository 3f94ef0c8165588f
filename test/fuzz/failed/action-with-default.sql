-- A foreign key's action must be allowed or denied alike, whichever statement first needed it.
-- setup {"paths":["cold","unawaited"],"foreignKeys":true}
-- request {}
CREATE TABLE p(id INTEGER PRIMARY KEY);
CREATE TABLE c(pid INTEGER DEFAULT (fts5_source_id()) REFERENCES p ON DELETE SET DEFAULT);
CREATE INDEX ci ON c(pid);
CREATE TABLE u(a);
INSERT INTO p VALUES(1),(2);
CREATE TRIGGER tu AFTER INSERT ON u BEGIN DELETE FROM p WHERE id=new.a; END;
INSERT INTO debros_rules (on_table,action,allow) VALUES ('u','insert','1'),('p','read','1'),('p','delete','1');
-- request {"caller": {"id": "a"}}
INSERT INTO u VALUES(1);
-- request {"caller": {"id": "a"}}
DELETE FROM p WHERE id=2;
