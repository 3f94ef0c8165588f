-- A view must not keep the affinities of a table that was dropped.
-- setup {"paths":["cold","unawaited"],"foreignKeys":true}
-- request {}
CREATE TABLE t(a INTEGER);
CREATE TABLE l(x);
INSERT INTO t VALUES(1);
CREATE VIEW v AS SELECT a FROM t;
CREATE TRIGGER tv INSTEAD OF UPDATE ON v BEGIN INSERT INTO l VALUES(typeof(new.a)); END;
-- request {}
UPDATE v SET a='5';
-- request {}
DROP TABLE t;
CREATE TABLE t(a TEXT);
INSERT INTO t VALUES(1);
UPDATE v SET a='6';
