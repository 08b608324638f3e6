package postgres_test

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/lib/pq"

	"github.com/firebreak-dev/firebreak/internal/lab/seeded"
)

// querier runs a statement on one connection, and returns its rows in the form of [printCell].
type querier func(statement string, args ...any) ([]string, error)

// drivers are the ways in which clients send parameters.
var drivers = map[string]func(t *testing.T, url string) querier{
	"pq":                  throughSQL("postgres", ""),
	"pgx described":       throughSQL("pgx", "&default_query_exec_mode=describe_exec"),
	"pgx untyped":         throughSQL("pgx", "&"+untyped),
	"pgx strings":         throughSQL("pgx", "&"+simple),
	"pgx declared text":   withDeclaredTypes(pgx.TextFormatCode),
	"pgx declared binary": withDeclaredTypes(pgx.BinaryFormatCode),
}

func throughSQL(driver, options string) func(*testing.T, string) querier {
	return func(t *testing.T, url string) querier {
		db, err := sql.Open(driver, url+options)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := db.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close(); db.Close() })
		return func(statement string, args ...any) (lines []string, err error) {
			args = slices.Clone(args)
			for i, arg := range args {
				if kind := fmt.Sprintf("%T", arg); driver == "postgres" && (kind == "[]int64" || kind == "[]string") {
					args[i] = pq.Array(arg)
				}
			}
			rows, err := conn.QueryContext(context.Background(), statement, args...)
			if err != nil {
				return nil, err
			}
			defer rows.Close()
			columns, err := rows.ColumnTypes()
			for err == nil && rows.Next() {
				cells := make([]any, len(columns))
				for i := range cells {
					cells[i] = new(any)
				}
				err = rows.Scan(cells...)
				line := ""
				for i, cell := range cells {
					line += printCell(*cell.(*any), columns[i].DatabaseTypeName() == "NUMERIC")
				}
				lines = append(lines, line)
			}
			if err != nil {
				return nil, err
			}
			return lines, rows.Err()
		}
	}
}

// withDeclaredTypes names the type of each parameter, as psycopg and JDBC do.
func withDeclaredTypes(format int16) func(*testing.T, string) querier {
	return func(t *testing.T, url string) querier {
		conn, err := pgx.Connect(t.Context(), url)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close(context.Background()) })
		return func(statement string, args ...any) (lines []string, err error) {
			values := make([][]byte, len(args))
			oids := make([]uint32, len(args))
			for i, arg := range args {
				known, _ := conn.TypeMap().TypeForValue(arg)
				oids[i] = known.OID
				if values[i], err = conn.TypeMap().Encode(known.OID, format, arg, []byte{}); err != nil {
					t.Fatal(err)
				}
			}
			result := conn.PgConn().ExecParams(context.Background(), statement, values, oids, []int16{format}, nil).Read()
			for _, row := range result.Rows {
				line := ""
				for i, cell := range row {
					if oid := result.FieldDescriptions[i].DataTypeOID; cell != nil {
						line += printCell(cell, oid == pgtype.NumericOID || oid == pgtype.Float8OID)
					} else {
						line += printCell(nil, false)
					}
				}
				lines = append(lines, line)
			}
			return lines, result.Err
		}
	}
}

// printCell prints a value. Fractions have twelve digits, because the port's numeric is binary.
func printCell(v any, isNumber bool) string {
	switch v := v.(type) {
	case []byte:
		return printCell(string(v), isNumber)
	case string:
		if f, err := strconv.ParseFloat(v, 64); err == nil && isNumber {
			return printCell(f, true)
		}
	case float64:
		return fmt.Sprintf("[%.12g]", v+0) // -0 becomes 0
	case time.Time:
		return printCell(strings.TrimSuffix(v.UTC().Format(time.DateTime+".999999"), " 00:00:00"), false)
	}
	return "[" + strings.TrimSuffix(fmt.Sprint(v), " 00:00:00") + "]"
}

// outcome returns the sorted rows of a statement. For a write it adds the table, and undoes the write.
func (q querier) outcome(t *testing.T, statement string, args ...any) (string, error) {
	t.Helper()
	must := func(statement string) []string {
		rows, err := q(statement)
		if err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
		return rows
	}
	writes := !strings.HasPrefix(statement, "SELECT") && !strings.HasPrefix(statement, "WITH")
	if writes {
		must("BEGIN")
		defer must("ROLLBACK")
	}
	rows, err := q(statement, args...)
	slices.Sort(rows)
	if writes && err == nil {
		rows = append(rows, must("SELECT id, n, r, ok, name, b, at FROM vms ORDER BY id")...)
	}
	return strings.Join(rows, " "), err
}

func (p port) url(database string) string {
	return "postgres://me@" + p.addr + "/" + database + "?sslmode=disable&statement_timeout=1min"
}

func TestStatementsGivePostgreSQLsResultOrAnError(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a PostgreSQL server")
	}
	theirURL := startPostgreSQL(t, vmsInPostgreSQL+insertVMs)
	node := serveNode(t)
	node.connect().run(insertVMs)
	mixed, router := serveVMs(t)
	mixed.run(mixFormats)
	for name, connect := range drivers {
		t.Run(name, func(t *testing.T) {
			theirs := connect(t, theirURL)
			ours := connect(t, node.url("fleet"))
			compareDrawn(t, ours, theirs, "statement", 1000, 97)
			compareDrawn(t, ours, theirs, "refusable", 100, 0)
			compareDrawn(t, connect(t, router.url("merged")), theirs, "merged", 200, 97)
		})
	}
	t.Run("the reference lists the differences", func(t *testing.T) {
		checkDifferences(t, drivers["pgx untyped"](t, node.url("fleet")), drivers["pgx untyped"](t, theirURL))
	})
}

// compareDrawn compares n statements of a kind of the grammar. The port must answer a percentage of the valid ones.
func compareDrawn(t *testing.T, ours, theirs querier, kind string, n, percent int) {
	var count, valid, answered int
	for seed := range seeded.Range(t, n) {
		statement, args := drawStatement(kind, seed)
		want, theirErr := theirs.outcome(t, statement, args...)
		got, err := ours.outcome(t, statement, args...)
		if count++; theirErr == nil {
			valid++
		}
		switch {
		case err != nil && theirErr == nil:
			t.Logf("seed %d is refused: %s %v: %v", seed, statement, args, err)
		case err != nil:
		case theirErr != nil || got != want:
			t.Errorf("seed %d: %s %#v\n got %s\nwant %s, %v", seed, statement, args, got, want, theirErr)
		default:
			answered++
		}
	}
	t.Logf("of %d statements PostgreSQL answers %d, and the port %d", count, valid, answered)
	if valid < count*85/100 || answered < valid*percent/100 {
		t.Error("too few statements are answered")
	}
}

// differences has an example for each statement of the reference about SQLite's dialect.
var differences = []struct{ listed, sql, ours string }{
	{"`CAST` to its own types", "SELECT CAST(1.9 AS INTEGER), CAST('x' AS INTEGER)", "[1][0]"},
	{"integer division", "SELECT sum(id) / 2 FROM vms", "[7]"},
	{"division by zero", "SELECT 1 / 0", "[<nil>]"},
	{"`LIKE` ignores case", "SELECT 'a' LIKE 'A'", "[true]"},
	{"has no default `ESCAPE`", `SELECT 'a_b' LIKE 'a\_b'`, "[false]"},
	{"`||` joins text", "SELECT meta || '{}' FROM vms WHERE id = 4", `[{"port":2}{}]`},
	{"NULL sorts first", "SELECT id FROM vms ORDER BY n LIMIT 1", "[5]"},
	{"Columns accept any type", "SELECT count(*) FROM vms WHERE n = 'two'", "[0]"},
	{"Numbers have 64 bits", "SELECT 70000::smallint", "[70000]"},
	{"no fixed scale", "SELECT 2.5::numeric(5, 2)::text", "[2.5]"},
	{"Times, UUIDs and JSON compare as text", "SELECT count(*) FROM vms WHERE at < '2026-01-01T00:00:00'", "[3]"},
	{"Times, UUIDs and JSON compare as text", "SELECT '[1, 2]'::jsonb = '[1,2]'::jsonb", "[false]"},
	{"becomes UTC text", "SELECT '2026-01-01 10:00+02'::timestamp", "[2026-01-01 08:00:00]"},
	{"`->>` keeps JSON's numbers", "SELECT max(meta->>'port'), max(meta->>'on') FROM vms WHERE id < 3", "[443][1]"},
}

func checkDifferences(t *testing.T, ours, theirs querier) {
	page, err := os.ReadFile("../../../docs/reference/postgres.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range differences {
		if !strings.Contains(strings.Join(strings.Fields(string(page)), " "), d.listed) {
			t.Errorf("the reference does not say %q", d.listed)
		}
		got, err := ours.outcome(t, d.sql)
		if other, _ := theirs.outcome(t, d.sql); err != nil || got != d.ours || got == other {
			t.Errorf("%s gives %s, %v; want %s, unlike PostgreSQL's %s", d.sql, got, err, d.ours, other)
		}
	}
}
