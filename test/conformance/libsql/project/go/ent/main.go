// ent's migrations, which use Atlas. These are the tables and the call that ent generates for Schema.Create. The
// argument is the version of the schema: the second makes a column required, which rebuilds a parent table.
package main

import (
	"context"
	"database/sql"
	"log"
	"os"

	"entgo.io/ent/dialect"
	entsql "entgo.io/ent/dialect/sql"
	"entgo.io/ent/dialect/sql/schema"
	"entgo.io/ent/schema/field"
	"github.com/tursodatabase/libsql-client-go/libsql"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func table(name string) *schema.Table {
	return schema.NewTable(name).AddPrimary(&schema.Column{Name: "id", Type: field.TypeInt, Increment: true})
}

func main() {
	users := table("users").AddColumn(&schema.Column{Name: "name", Type: field.TypeString, Nullable: os.Args[1] == "1"})
	author := &schema.Column{Name: "author", Type: field.TypeInt}
	posts := table("posts").AddColumn(author).AddColumn(&schema.Column{Name: "title", Type: field.TypeString})
	posts.AddForeignKey(&schema.ForeignKey{
		Symbol:     "posts_users",
		Columns:    []*schema.Column{author},
		RefTable:   users,
		RefColumns: users.PrimaryKey,
		OnDelete:   schema.Cascade,
	})
	token := libsql.WithAuthToken(os.Getenv("TURSO_AUTH_TOKEN"))
	db := sql.OpenDB(must(libsql.NewConnector(os.Getenv("TURSO_DATABASE_URL"), token)))
	migration := must(schema.NewMigrate(entsql.OpenDB(dialect.SQLite, db)))
	must(0, migration.Create(context.Background(), users, posts))
}
