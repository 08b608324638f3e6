package pgcatalog_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgcatalog"
)

func TestAsksLeavesUsersStatementsAlone(t *testing.T) {
	for _, sql := range []string{
		``,
		`SELECT 1`,
		`SELECT sqlite_version(), current_timestamp`,
		`SELECT 'pg_catalog.pg_class', 'version()' -- FROM pg_class`,
		`SELECT version, user, current_user, pg_class, pg_type FROM machines`,
		`SELECT id FROM machines ORDER BY id, pg_type`,
		`SELECT id FROM machines WHERE a IS DISTINCT FROM pg_type AND b IN (1, pg_class)`,
		`SELECT * FROM machines pg_class JOIN apps AS pg_type ON f(1, pg_index)`,
		`SELECT pg_catalog.id, information_schema.id FROM a pg_catalog, b information_schema`,
		`SELECT * FROM pg_backups, public.pg_class, main.pg_type, tables, columns`,
		`SELECT id::pg_catalog.text FROM machines`,
		`SELECT '2026-01-01'::pg_catalog.date`,
		`SELECT 1 AS user, 2 current_user, 3 "user"`,
		`SELECT user FROM (SELECT 1 AS user)`,
		`WITH pg_class AS (SELECT 1), pg_type(a) AS (SELECT 2), pg_index AS MATERIALIZED (SELECT 3) SELECT * FROM pg_class, pg_type, pg_index`,
		`WITH current_state(a) AS (SELECT 1) SELECT * FROM current_state`,
		`INSERT INTO notes SELECT version()`,
		`DELETE FROM pg_class`,
		`WITH x AS (SELECT 1) DELETE FROM pg_class`,
	} {
		if pgcatalog.Asks(sql) {
			t.Errorf("taken for a question to the catalog: %s", sql)
		}
	}
}

func TestAsksFindsQuestionsToTheCatalog(t *testing.T) {
	for _, sql := range []string{
		`select VERSION();`,
		`SELECT current_user`,
		`SELECT 1, session_user`,
		`SELECT * FROM current_schema()`,
		`SELECT 'machines'::regclass`,
		`(SELECT 1 FROM PG_CLASS) UNION SELECT 2`,
		`SELECT 1 FROM "information_schema"."tables"`,
		`SELECT 1 FROM pg_catalog.pg_locks`,
		`SELECT 1 FROM machines, pg_type`,
		`SELECT 1 FROM (pg_type t CROSS JOIN x)`,
		`SELECT 1 FROM a JOIN b ON f(a, b), pg_type`,
		`WITH t AS (SELECT * FROM pg_tables) SELECT * FROM t`,
	} {
		if !pgcatalog.Asks(sql) {
			t.Errorf("not taken for a question to the catalog: %s", sql)
		}
	}
}
