//go:build integration

package pgclients

import (
	"context"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// goDriver is one way to use pgx.
type goDriver struct {
	name string
	mode pgx.QueryExecMode
	open func(*testing.T, *pgx.ConnConfig) client
}

var goDrivers = []goDriver{
	{"pgx", pgx.QueryExecModeCacheStatement, openNative},
	{"pgx-simple", pgx.QueryExecModeSimpleProtocol, openNative},
	{"database-sql", pgx.QueryExecModeCacheStatement, openStandard},
}

type client interface {
	query(ctx context.Context, sql string, args ...any) ([][]any, error)
	// write runs a statement for each row, in one transaction.
	write(ctx context.Context, commit bool, sql string, rows ...[]any) error
}

// play runs the script of drivers_test.go, and returns what it prints.
func (w *world) play(t *testing.T, d goDriver, phase string) string {
	const cats = "SELECT name FROM pets WHERE legs = $1"
	const insert = "INSERT INTO things (owner, id, n, data, note) VALUES ($1, $2, $3, $4, $5)"
	var out, warnings strings.Builder
	ctx := t.Context()
	open := func(url string) client {
		cfg, err := pgx.ParseConfig(url)
		harness.Check(t, err)
		cfg.DefaultQueryExecMode = d.mode
		cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { warnings.WriteString(n.Message) }
		return d.open(t, cfg)
	}
	fails := func(label string, err error) {
		if e, ok := errors.AsType[*pgconn.PgError](err); ok && (label == "dead" || label == "duplicate") {
			fmt.Fprintf(&out, "%s: %s%s\n", label, e.Code, deadRegion(e.Message))
		} else if err != nil {
			fmt.Fprintf(&out, "%s: %v\n", label, err)
		}
	}
	show := func(label string, c client, sql string, args ...any) {
		rows, err := c.query(ctx, sql, args...)
		if fails(label, err); len(rows) > 0 {
			fmt.Fprintf(&out, "%s: %s\n", label, format(rows))
		}
	}

	router := open(plain(w.router))
	if phase == "dead" {
		show("dead", router, cats, 4)
		show("partial", open(plain(w.router)+"&"+optionsParameter(" -c firebreak.partial=on")), cats, 4)
		return out.String() + "warning:" + deadRegion(warnings.String()) + "\n"
	}
	node, big, data := open(plain(w.node)), int64(1<<53+1), []byte("\x00\xff'")
	show("tables", router, listTables)
	show("delete", node, "DELETE FROM things WHERE owner = $1", d.name)
	fails("commit", node.write(ctx, true, insert, []any{d.name, "a", big, data, nil}, []any{d.name, "b", -1, []byte{}, `it's \ ü`}))
	fails("rollback", node.write(ctx, false, insert, []any{d.name, "c", 0, nil, nil}))
	fails("duplicate", node.write(ctx, true, insert, []any{d.name, "a", 0, nil, nil}))
	show("written", node, "SELECT id, n, data, note FROM things WHERE owner = $1 ORDER BY id", d.name)
	show("found", router, "SELECT id, data FROM things WHERE owner = $1 AND n = $2 AND data = $3 AND note IS $4", d.name, big, data, nil)
	show("texts", router, "SELECT name, kilos FROM pets WHERE name = ANY($1)", []string{"cat", `o'x, "y"`})
	show("numbers", node, "SELECT name FROM pets WHERE legs = ANY($1) ORDER BY name", []int{2, 4, 6})
	show("token", open(w.withToken(w.tlsRouter)), cats, 4)
	show("certificate", open(w.withCertificate(w.tlsRouter, "tool")), cats, 4)
	return out.String()
}

func deadRegion(message string) string {
	if strings.Contains(message, "syd") {
		return " syd"
	}
	return ""
}

// format writes rows as the scripts do.
func format(rows [][]any) string {
	lines := make([]string, len(rows))
	for i, row := range rows {
		values := make([]string, len(row))
		for j, v := range row {
			switch v := v.(type) {
			case nil:
				values[j] = "null"
			case []byte:
				values[j] = hex.EncodeToString(v)
			default:
				values[j] = fmt.Sprint(v)
			}
		}
		lines[i] = strings.Join(values, "|")
	}
	return strings.Join(lines, ", ")
}

// native is the interface of pgx itself. It writes in batches.
type native struct{ conn *pgx.Conn }

func openNative(t *testing.T, cfg *pgx.ConnConfig) client {
	conn, err := pgx.ConnectConfig(t.Context(), cfg)
	harness.Check(t, err)
	t.Cleanup(func() { conn.Close(context.Background()) })
	return native{conn}
}

func (n native) query(ctx context.Context, sql string, args ...any) ([][]any, error) {
	rows, _ := n.conn.Query(ctx, sql, args...) // rows has the error too
	return pgx.CollectRows(rows, pgx.CollectableRow.Values)
}

func (n native) write(ctx context.Context, commit bool, sql string, rows ...[]any) error {
	tx, err := n.conn.Begin(ctx)
	if err != nil {
		return err
	}
	var batch pgx.Batch
	for _, row := range rows {
		batch.Queue(sql, row...)
	}
	if err := tx.SendBatch(ctx, &batch).Close(); err != nil || !commit {
		return errors.Join(err, tx.Rollback(ctx))
	}
	return tx.Commit(ctx)
}

// standard is the interface database/sql.
type standard struct{ db *sql.DB }

func openStandard(t *testing.T, cfg *pgx.ConnConfig) client {
	db := stdlib.OpenDB(*cfg)
	db.SetMaxOpenConns(1) // settings belong to a connection
	t.Cleanup(func() { db.Close() })
	return standard{db}
}

func (s standard) query(ctx context.Context, sql string, args ...any) ([][]any, error) {
	_, rows, err := queryStandard(ctx, s.db, sql, args...)
	return rows, err
}

func queryStandard(ctx context.Context, db *sql.DB, sql string, args ...any) (columns []string, all [][]any, err error) {
	rows, err := db.QueryContext(ctx, sql, args...)
	if err != nil {
		return nil, nil, err
	}
	defer rows.Close()
	columns, err = rows.Columns()
	for err == nil && rows.Next() {
		row, pointers := make([]any, len(columns)), make([]any, len(columns))
		for i := range row {
			pointers[i] = &row[i]
		}
		err, all = rows.Scan(pointers...), append(all, row)
	}
	return columns, all, errors.Join(err, rows.Err())
}

func (s standard) write(ctx context.Context, commit bool, sql string, rows ...[]any) error {
	tx, err := s.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	for _, row := range rows {
		if _, err := tx.ExecContext(ctx, sql, row...); err != nil {
			return errors.Join(err, tx.Rollback())
		}
	}
	if !commit {
		return tx.Rollback()
	}
	return tx.Commit()
}
