// The test makes the manual's sample the body of run.
package main

import (
	"database/sql"
	"log"
	"os"

	"github.com/tursodatabase/libsql-client-go/libsql"
)

func run() error {
	return nil
}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}
