// After a failed COMMIT, the pool reuses the connection. Its next write must fail, or be stored.
package main

import (
	"database/sql"
	"log"
	"os"
	"strings"

	"github.com/tursodatabase/libsql-client-go/libsql"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	url := strings.Replace(os.Getenv("TURSO_DATABASE_URL"), "http", "ws", 1)
	connector := must(libsql.NewConnector(url, libsql.WithAuthToken(os.Getenv("TURSO_AUTH_TOKEN"))))
	db := sql.OpenDB(connector)
	must(db.Exec("CREATE TABLE t (id INTEGER PRIMARY KEY, p REFERENCES t DEFERRABLE INITIALLY DEFERRED)"))
	tx := must(db.Begin())
	must(tx.Exec("INSERT INTO t VALUES (1, 9)"))
	if tx.Commit() == nil {
		log.Fatal("the violation was committed")
	}
	if _, err := db.Exec("INSERT INTO t VALUES (2, NULL)"); err != nil {
		must(db.Exec("ROLLBACK"))
		must(db.Exec("INSERT INTO t VALUES (2, NULL)"))
	}
}
