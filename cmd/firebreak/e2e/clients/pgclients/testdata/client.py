"""Plays the script of drivers_test.go with a Python driver: client.py DRIVER alive|dead"""

import asyncio
import importlib
import os
import re
import sys

name, phase = sys.argv[1:]
driver, env = importlib.import_module(name), os.environ


class DBAPI:
    """psycopg and psycopg2. They begin a transaction before the first statement."""

    def __init__(self, url):
        self.conn = driver.connect(url)
        self.warnings = []
        if name == "psycopg":
            self.conn.add_notice_handler(lambda notice: self.warnings.append(notice.message_primary))
        else:
            self.warnings = self.conn.notices

    def query(self, sql, *args):
        with self.conn.cursor() as cursor:
            cursor.execute(re.sub(r"\$\d", "%s", sql), args)
            return cursor.fetchall() if cursor.description else []

    def write(self, sql, rows, commit):
        with self.conn.cursor() as cursor:
            cursor.executemany(re.sub(r"\$\d", "%s", sql), rows)
        self.conn.commit() if commit else self.conn.rollback()

    def recover(self):
        self.conn.rollback()


class Asyncpg:
    def __init__(self, url):
        self.run = asyncio.new_event_loop().run_until_complete
        self.conn = self.run(driver.connect(url))
        self.warnings = []
        self.conn.add_log_listener(lambda _, notice: self.warnings.append(notice.message))

    def query(self, sql, *args):
        return self.run(self.conn.fetch(sql, *args))

    def write(self, sql, rows, commit):
        self.transaction = self.conn.transaction()
        self.run(self.transaction.start())
        self.run(self.conn.executemany(sql, rows))
        self.run(self.transaction.commit() if commit else self.transaction.rollback())

    def recover(self):
        if self.conn.is_in_transaction():
            self.run(self.transaction.rollback())


def text(value):
    if isinstance(value, (bytes, memoryview)):
        return bytes(value).hex()
    return "null" if value is None else str(value)


def show(label, rows):
    print(label + ":", ", ".join("|".join(map(text, row)) for row in rows))


def fails(label, client, call):
    try:
        call()
    except Exception as error:
        print(label + ":", getattr(error, "sqlstate", None) or error.pgcode, *re.findall("syd", str(error))[:1])
        client.recover()


Client = Asyncpg if name == "asyncpg" else DBAPI
router = Client(env["ROUTER_URL"])
CATS = "SELECT name FROM pets WHERE legs = $1"
if phase == "dead":
    fails("dead", router, lambda: router.query(CATS, 4))
    router.query("BEGIN")
    router.query("SET LOCAL firebreak.partial = on")
    show("partial", router.query(CATS, 4))
    print("warning:", *re.findall("syd", "".join(router.warnings))[:1])
    sys.exit()

node = Client(env["NODE_URL"])
INSERT = "INSERT INTO things (owner, id, n, data, note) VALUES ($1, $2, $3, $4, $5)"
big, data = 2**53 + 1, b"\x00\xff'"
show("tables", router.query(env["LIST_TABLES"]))
node.write("DELETE FROM things WHERE owner = $1", [(name,)], True)
node.write(INSERT, [(name, "a", big, data, None), (name, "b", -1, b"", "it's \\ \u00fc")], True)
node.write(INSERT, [(name, "c", 0, None, None)], False)
fails("duplicate", node, lambda: node.write(INSERT, [(name, "a", 0, None, None)], True))
show("written", node.query("SELECT id, n, data, note FROM things WHERE owner = $1 ORDER BY id", name))
for _ in range(7):  # psycopg prepares a statement after five runs
    found = router.query("SELECT id, data FROM things WHERE owner = $1 AND n = $2 AND data = $3 AND note IS $4", name, big, data, None)
show("found", found)
show("texts", router.query("SELECT name, kilos FROM pets WHERE name = ANY($1)", ["cat", "o'x, \"y\""]))
show("numbers", node.query("SELECT name FROM pets WHERE legs = ANY($1) ORDER BY name", [2, 4, 6]))
show("token", Client(env["TOKEN_URL"]).query(CATS, 4))
show("certificate", Client(env["CERTIFICATE_URL"]).query(CATS, 4))
