-- An assertion of SQLite's own was too strict for a prefix query with pending terms.
-- setup {"paths":[],"foreignKeys":true,"captures":false}
-- request {}
CREATE  TABLE t0 (id      ) ;
-- request {}
CREATE  TABLE t1 (id , a     , b      ) ;
-- request {}
CREATE VIRTUAL TABLE x0 USING fts4(a, prefix=2);
-- request {}
INSERT  INTO t1  VALUES (12,0,TRUE);
INSERT  INTO x0  VALUES ('abc b b abc');
-- request {}
CREATE  VIEW v0 AS SELECT * FROM t0  ;
-- request {"transaction":true}
INSERT  INTO x0  VALUES ('a abc b abc')  ;
SELECT  count() FROM ( (SELECT rowid  id,  a FROM x0 WHERE x0 MATCH 'a*' )  s74  JOIN v0 s75  JOIN (SELECT rowid  id,  a FROM x0 ) s76 ON s74.id = s76.id FULL JOIN t1  s77  JOIN  json_each s79  );
