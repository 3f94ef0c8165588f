-- A read must not leave its estimate of the view's rows behind, where it would change the plan of the DELETE.
-- setup {"paths": ["cold", "no statement cache", "unawaited"], "foreignKeys": true}
-- request {}
CREATE TABLE t(id INTEGER PRIMARY KEY,a);
CREATE TABLE u(k,x);
CREATE TABLE l(x);
INSERT INTO t VALUES(1,1);
INSERT INTO u VALUES(1,'z'),(1,'a');
CREATE VIEW v AS SELECT * FROM t WHERE id=1;
CREATE TRIGGER d INSTEAD OF DELETE ON v BEGIN INSERT INTO l VALUES(old.a); END;
CREATE TRIGGER g INSTEAD OF UPDATE ON v BEGIN INSERT INTO l VALUES(new.a); END;
-- request {}
INSERT INTO l VALUES(0);
-- request {"as": "read"}
SELECT count(*) FROM u FULL JOIN v;
-- request {}
DELETE FROM v WHERE (SELECT x FROM (SELECT * FROM u LIMIT 1000) WHERE k=v.a)='z';
