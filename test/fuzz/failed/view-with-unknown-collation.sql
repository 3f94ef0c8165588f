-- The view's columns must not be kept after the error.
-- setup {"paths": ["cold"]}
-- request {}
CREATE TABLE t (a);
CREATE VIEW v(a) AS SELECT a COLLATE nope FROM t;
CREATE VIEW w AS SELECT a COLLATE nope AS a FROM t;
CREATE TRIGGER tv INSTEAD OF INSERT ON w BEGIN INSERT INTO t VALUES (7); END;
-- request {}
INSERT INTO w VALUES (1);
-- request {}
INSERT INTO w VALUES (1);
-- request {}
SELECT * FROM v;
-- request {}
SELECT * FROM v;
