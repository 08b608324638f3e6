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
