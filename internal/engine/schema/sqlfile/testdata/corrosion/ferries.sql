-- Keys of two columns, a generated column with a cast and an index, and DROP INDEX.
CREATE TABLE crossings (
    ferry TEXT NOT NULL,
    departure BIGINT NOT NULL,
    stops TEXT NOT NULL DEFAULT '[]',
    cargo TEXT NOT NULL DEFAULT '{}',
    tons INTEGER AS (CAST(JSON_EXTRACT(cargo, '$.kilos') / 1000 AS INTEGER)),
    PRIMARY KEY (ferry, departure)
);

CREATE INDEX crossings_by_tons ON crossings (tons);

CREATE TABLE berths (
    harbor TEXT NOT NULL,
    pier TEXT NOT NULL,
    ferry TEXT NOT NULL DEFAULT '',
    depth INTEGER NOT NULL DEFAULT 0,
    PRIMARY KEY (harbor, pier)
);
CREATE INDEX berths_by_depth ON berths (harbor, depth);
DROP INDEX IF EXISTS berths_by_ferry;
