-- The check of all tables ran a CHECK that reported a lack of memory, outside any attempt that could be repeated.
-- setup {"paths":[],"foreignKeys":false,"captures":true,"resultBytesMax":20000}
-- request {}
CREATE VIRTUAL TABLE  tree USING rtree(id, a, b);
CREATE TABLE  checked (a CHECK (rtreecheck('tree')  NOT NULL));
INSERT INTO checked VALUES (1);
-- request {}
UPDATE tree_node SET data = NULL  ;
-- request {}
CREATE VIRTUAL TABLE debros_devices USING rtree( last, mark, refused);
UPDATE debros_devices_node SET data = 'ffff';
-- request {"as":"offline"}
   id  ;
