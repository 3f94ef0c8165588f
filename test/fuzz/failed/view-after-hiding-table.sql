-- A new table hides a table-valued function from a view that may have been resolved before.
-- setup {"paths":["cold","unawaited"],"foreignKeys":true}
-- request {}
CREATE TABLE l(x);
CREATE VIEW v AS SELECT * FROM json_each;
-- request {}
INSERT INTO l SELECT count(*) FROM v;
-- request {}
CREATE TABLE json_each(a);
INSERT INTO l SELECT name FROM pragma_table_info('v');
