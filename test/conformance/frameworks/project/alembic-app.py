import os

import libsql
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy.dialects import registry
from sqlalchemy.dialects.sqlite.pysqlite import SQLiteDialect_pysqlite


class Dialect(SQLiteDialect_pysqlite):
    """A remote connection cannot define the functions that SQLAlchemy adds to SQLite."""

    supports_statement_cache = True

    def on_connect(self):
        return None


def connect():
    return libsql.connect(os.environ["TURSO_DATABASE_URL"], auth_token=os.environ["TURSO_AUTH_TOKEN"])


registry.register("sqlite.libsql", __name__, "Dialect")
engine = sa.create_engine("sqlite+libsql://", creator=connect)

with engine.begin() as connection:
    op = Operations(MigrationContext.configure(connection))
    op.create_table("authors", sa.Column("id", sa.Integer, primary_key=True), sa.Column("name", sa.Text))
    author = sa.Column("author", sa.Integer, sa.ForeignKey("authors.id", ondelete="CASCADE"))
    op.create_table("posts", author, sa.Column("title", sa.Text))
    op.execute("INSERT INTO authors VALUES (1, 'Ada')")
    op.execute("INSERT INTO posts VALUES (1, 'Notes')")

with engine.begin() as connection:
    op = Operations(MigrationContext.configure(connection))
    op.execute("PRAGMA foreign_keys=OFF")
    with op.batch_alter_table("authors", recreate="always") as batch:
        batch.alter_column("name", server_default="anonymous")
