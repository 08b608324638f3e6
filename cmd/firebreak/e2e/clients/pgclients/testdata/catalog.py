"""Prints what SQLAlchemy and psycopg read from the system catalog: catalog.py DRIVER"""

import os
import sys

import psycopg
import sqlalchemy

ODD = 'Größe "x"'
url = os.environ["NODE_URL"]
engine = sqlalchemy.create_engine(url.replace("postgres:", f"postgresql+{sys.argv[1]}:"))
inspector = sqlalchemy.inspect(engine)


def show(label, items, *keys):
    print(label + ":", ", ".join("|".join(str(item[key]) for key in keys) for item in items) or "none")


print("version:", engine.dialect.server_version_info)
print("schemas:", inspector.default_schema_name, "of", inspector.get_schema_names())
print("tables:", sorted(name for name in inspector.get_table_names() if not name.startswith("fleet_")))
print("views:", inspector.get_view_names())
print("exists:", inspector.has_table("crates"), inspector.has_table("unicorns"))
show("columns", inspector.get_columns("crates"), "name", "type", "nullable", "default", "comment")
show("keys", map(inspector.get_pk_constraint, ["crates", ODD]), "name", "constrained_columns")
show("indexes", inspector.get_indexes("crates"), "name", "unique", "column_names", "column_sorting")
show("checks", inspector.get_check_constraints("crates"), "name", "sqltext")
show("unique keys", inspector.get_unique_constraints("crates"), "name")
show("foreign keys", inspector.get_foreign_keys("crates"), "name")
print("comment:", inspector.get_table_comment("crates")["text"])
print("options:", inspector.get_table_options("crates"))

pets = sqlalchemy.Table("pets", sqlalchemy.MetaData(), autoload_with=engine)
with engine.connect() as conn:
    print("reflected:", conn.execute(pets.select().where(pets.c.legs == 4)).all())

with psycopg.connect(url) as conn:
    text = psycopg.types.TypeInfo.fetch(conn, "text")
    print("type:", text.name, text.oid, text.array_oid, text.regtype, text.delimiter)
