//go:build integration

package pgclients

import "testing"

const jdbcCatalog = `current: fleet.public
catalogs: [fleet]
schemas: [information_schema, pg_catalog, public]
tables: [public|crates|TABLE, public|fleet_current|VIEW]
relations: [Größe "x"_pkey|INDEX|null, Größe "x"|TABLE|null]
columns: [1|id|text|NO|null, 2|label|text|NO|'', 3|slots|int8|YES|12, 4|kilos|float8|YES|null, 5|photo|bytea|YES|null]
key: [1|order, 2|Key]
row identifier: [id|text]
indexes: [crates_pkey|f|id|A, crates_label|t|label|A, crates_label|t|slots|D]
imported keys: []
exported keys: []
functions: []
procedures: []
may select: true
types: true
limits: 63 200
read committed: true
keywords beyond the standard: true false
result: slots|int8|false
`

const pythonCatalog = `version: (15, 0)
schemas: public of ['information_schema', 'public']
tables: ['Größe "x"', 'bulk', 'crates', 'pets', 'things']
views: ['fleet_current']
exists: True False
columns: id|TEXT|False|None|None, label|TEXT|False|''|None, slots|BIGINT|True|12|None, kilos|DOUBLE PRECISION|True|None|None, photo|BYTEA|True|None|None
keys: crates_pkey|['id'], Größe "x"_pkey|['order', 'Key']
indexes: crates_label|False|['label', 'slots']|{'slots': ('desc', 'nulls_last')}
checks: crates_check1|slots > 0
unique keys: none
foreign keys: none
comment: None
options: {}
reflected: [('cat', 4, 4.5)]
type: text 25 1009 text ,
`

// driversReadTheCatalog calls the drivers' functions for metadata, which send their own SQL.
func (w *world) driversReadTheCatalog(t *testing.T) {
	w.check(t, java("jdbc", "testdata/Catalog.java"), jdbcCatalog)
	for _, driver := range []string{"psycopg", "psycopg2"} {
		w.check(t, program{"sqlalchemy with " + driver, "python/sqlalchemy", []string{"python3", "testdata/catalog.py", driver}}, pythonCatalog)
	}
}
