import os

import django
from django.conf import settings
from django.core.management import call_command
from django.db import IntegrityError, connection, models

database = {
    "ENGINE": "django_libsql",
    "NAME": os.environ["TURSO_DATABASE_URL"],
    "AUTH_TOKEN": os.environ["TURSO_AUTH_TOKEN"],
}
settings.configure(
    DATABASES={"default": database},
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth"],
)
django.setup()
call_command("migrate")


class Author(models.Model):
    name = models.TextField()
    handle = models.TextField(unique=True)

    class Meta:
        app_label = "blog"
        db_table = "authors"


class Post(models.Model):
    title = models.TextField()
    author = models.ForeignKey(Author, models.CASCADE)

    class Meta:
        app_label = "blog"
        db_table = "posts"


with connection.schema_editor() as editor:
    editor.create_model(Author)
    editor.create_model(Post)
ada, _ = Author.objects.get_or_create(name="Ada", handle="ada")
Post.objects.create(title="Notes", author=ada)

name = models.TextField(db_default="anonymous")
name.set_attributes_from_name("name")
name.model = Author
with connection.schema_editor() as editor:
    editor.alter_field(Author, Author._meta.get_field("name"), name)

assert Post.objects.get(author__handle="ada").title == "Notes"
try:
    Author.objects.create(handle="ada")
    raise AssertionError("a duplicate was accepted")
except IntegrityError:
    pass
