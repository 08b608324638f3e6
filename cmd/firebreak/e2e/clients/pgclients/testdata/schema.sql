-- Each driver writes the rows that have its name as owner.
CREATE TABLE things (
    owner TEXT NOT NULL,
    id    TEXT NOT NULL,
    n     INTEGER,
    data  BLOB,
    note  TEXT,
    PRIMARY KEY (owner, id)
);

-- Every region has a cat and a hen. Nobody changes them.
CREATE TABLE pets (name TEXT NOT NULL PRIMARY KEY, legs INTEGER NOT NULL, kilos REAL NOT NULL);

-- Only the measurement fills this table.
CREATE TABLE bulk (id INTEGER NOT NULL PRIMARY KEY, app TEXT NOT NULL, n INTEGER NOT NULL, doc TEXT NOT NULL);

-- These tables stay empty. Clients read their definitions from the system catalog.
CREATE TABLE crates (
    id    TEXT NOT NULL PRIMARY KEY,
    label TEXT NOT NULL DEFAULT '',
    slots INTEGER DEFAULT 12 CHECK (slots > 0),
    kilos REAL,
    photo BLOB
);
CREATE INDEX crates_label ON crates (label, slots DESC);
CREATE TABLE "Größe ""x""" ("Key" INTEGER NOT NULL, "order" TEXT NOT NULL, "a b" TEXT, PRIMARY KEY ("order", "Key"));
