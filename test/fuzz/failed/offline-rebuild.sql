-- FTS4 keeps the DELETE that it compiled during an offline write.
-- setup {"paths":["new instance"],"foreignKeys":false,"captures":true}
-- request {}
CREATE VIRTUAL TABLE x0 USING fts4(a, b);
-- request {}
INSERT  INTO x0 (a,b) VALUES ('','a b'),('c a',''),('c abc abc','b'),('abc a','c'),('abc b b',''),('b abc b','b a a abc');
-- request {"parameters":{"p":1,"q":"b"},"as":"offline"}
INSERT INTO x0 (x0) VALUES ('rebuild') ;
-- request {}
INSERT INTO x0 (a,b) VALUES ('a',''),('b abc abc b','b b')  ;
INSERT INTO x0 (x0) VALUES ('rebuild') ;
