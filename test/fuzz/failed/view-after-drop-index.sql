-- After DROP INDEX, the rest of the entry must not depend on whether the view was resolved before.
-- setup {"paths":["cold","unawaited"],"foreignKeys":true}
-- request {}
CREATE TABLE t(a);
CREATE TABLE l(x);
CREATE INDEX i ON t(a);
CREATE VIEW v AS SELECT a FROM t INDEXED BY i;
CREATE TRIGGER tv INSTEAD OF INSERT ON v BEGIN INSERT INTO l VALUES(new.a); END;
-- request {}
INSERT INTO v VALUES(1);
-- request {}
DROP INDEX i;
INSERT INTO v VALUES(2);
