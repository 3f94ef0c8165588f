-- The view resolves only inside the trigger, so its columns must not be kept.
-- setup {"paths": ["cold"]}
-- request {}
CREATE TABLE t (a);
CREATE TABLE log (a);
CREATE VIEW v AS SELECT new.a AS a;
CREATE TRIGGER tt AFTER INSERT ON t BEGIN INSERT INTO log SELECT a FROM v; END;
CREATE TRIGGER tv INSTEAD OF INSERT ON v BEGIN INSERT INTO log VALUES (7); END;
-- request {}
INSERT INTO t VALUES (1);
-- request {}
INSERT INTO v VALUES (2);
