"""Uses savepoints, cursors and COPY as Python's libraries do. tools_test.go has the output."""

import asyncio
import contextlib
import os

import asyncpg
import psycopg
import psycopg2
import sqlalchemy

NODE, ROUTER = os.environ["NODE_URL"], os.environ["ROUTER_URL"]
PETS = "SELECT name FROM pets WHERE legs > %s ORDER BY name"

with psycopg.connect(NODE, autocommit=True) as conn:
    for insert in ("INSERT", "INSERT OR ROLLBACK"):
        conn.execute("REPLACE INTO things (owner, id, n) VALUES ('tools', 'a', 0)")
        outcome = "committed"
        try:
            with conn.transaction():
                conn.execute("UPDATE things SET n = 1 WHERE owner = 'tools'")
                with contextlib.suppress(psycopg.errors.UniqueViolation), conn.transaction():
                    conn.execute("UPDATE things SET n = 2 WHERE owner = 'tools'")
                    conn.execute(insert + " INTO things (owner, id) VALUES ('tools', 'a')")
        except psycopg.Error as error:
            outcome = error.sqlstate
        print(insert + ":", outcome, *conn.execute("DELETE FROM things WHERE owner = 'tools' RETURNING n").fetchone())

    with conn.cursor("held", withhold=True, binary=True) as cursor:
        cursor.execute(PETS, [0]).scroll(1)
        print("held:", cursor.fetchall())
    with contextlib.suppress(psycopg.errors.UndefinedColumn), conn.cursor("failed", withhold=True) as cursor:
        cursor.execute("SELECT nope FROM pets")
    with conn.cursor().copy("COPY pets TO STDOUT (FORMAT binary)") as copy:
        copy.set_types(["text", "int8", "float8"])
        print("binary:", list(copy.rows()))

with psycopg2.connect(ROUTER) as conn, conn.cursor("named") as cursor:
    cursor.itersize = 2
    cursor.execute(PETS, [2])
    print("named:", list(cursor))

for driver in ("psycopg", "psycopg2"):
    engine = sqlalchemy.create_engine(ROUTER.replace("postgres:", f"postgresql+{driver}:"), isolation_level="REPEATABLE READ")
    with engine.connect().execution_options(stream_results=True, postgresql_readonly=True) as conn:
        print("streamed:", conn.exec_driver_sql(PETS, (2,)).all())


async def skip_a_row():
    conn = await asyncpg.connect(NODE)
    async with conn.transaction(isolation="serializable", readonly=True, deferrable=True):
        cursor = await conn.cursor(PETS % "$1", 0)
        print("asyncpg:", await cursor.forward(1), *await cursor.fetchrow())
    await conn.close()


asyncio.run(skip_a_row())
