// golang-migrate's rqlite driver sends each file as one string, in a transaction. The second file rebuilds a parent
// table. The argument is the driver's URL.
package main

import (
	"log"
	"os"
	"testing/fstest"

	"github.com/golang-migrate/migrate/v4"
	_ "github.com/golang-migrate/migrate/v4/database/rqlite"
	"github.com/golang-migrate/migrate/v4/source/iofs"
)

var files = fstest.MapFS{
	"1_create.up.sql": {Data: []byte(`
CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT);
CREATE TABLE posts (id INTEGER PRIMARY KEY, author REFERENCES users ON DELETE CASCADE, title TEXT);
INSERT INTO users VALUES (1, 'Ada');
INSERT INTO posts VALUES (1, 1, 'Notes');
`)},
	"2_rebuild.up.sql": {Data: []byte(`
PRAGMA foreign_keys=OFF;
CREATE TABLE new_users (id INTEGER PRIMARY KEY, name TEXT NOT NULL);
INSERT INTO new_users SELECT id, name FROM users;
DROP TABLE users;
ALTER TABLE new_users RENAME TO users;
PRAGMA foreign_keys=ON;
`)},
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	migrations := must(migrate.NewWithSourceInstance("iofs", must(iofs.New(files, ".")), os.Args[1]))
	must(0, migrations.Up())
}
