-- Capturing the new table must not resolve the view, which the draft has not done.
-- b
-- setup {"paths":[],"captures":true}
-- request {}
CREATE TABLE t(a);
CREATE TABLE l(x);
CREATE INDEX i ON t(a);
CREATE VIEW v AS SELECT a FROM t INDEXED BY i;
CREATE TRIGGER tv INSTEAD OF INSERT ON v BEGIN INSERT INTO l VALUES(new.a); END;
-- request {}
INSERT INTO l VALUES(0);
-- request {"as":"draft"}
CREATE TABLE n AS SELECT 1;
DROP INDEX i;
INSERT INTO l SELECT ncol FROM pragma_table_list WHERE name='v';
SELECT * FROM l;
