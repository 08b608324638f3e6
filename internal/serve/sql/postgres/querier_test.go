package postgres_test

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/lib/pq"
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

var group = regexp.MustCompile(`\([^()]*\)`)

// ordersRows reports whether a statement has an ORDER BY outside of parentheses.
func ordersRows(statement string) bool {
	for group.MatchString(statement) {
		statement = group.ReplaceAllString(statement, "")
	}
	return strings.Contains(statement, "ORDER BY")
}

// outcome returns the rows of a statement, sorted unless it orders them. For a write it adds the table, and undoes the write.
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
	if !ordersRows(statement) {
		slices.Sort(rows)
	}
	if writes && err == nil {
		rows = append(rows, must("SELECT id, n, r, ok, name, b, at FROM vms ORDER BY id")...)
	}
	return strings.Join(rows, " "), err
}

func (p port) url(database string) string {
	return "postgres://me@" + p.addr + "/" + database + "?sslmode=disable&statement_timeout=1min"
}
