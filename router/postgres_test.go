package router_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestPostgresPortIsNeverSilentlyPartial(t *testing.T) {
	w := newWorld(t, "iad", "ams", "nrt")
	for _, r := range w.regions {
		r.set("web", 1)
	}
	_, r, _ := w.router(t.TempDir(), w.global.addr)
	cfg, err := pgconn.ParseConfig("postgres://" + r.Addresses().Postgres + "/regions?statement_timeout=1min")
	if err != nil {
		t.Fatal(err)
	}
	var warning string
	cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { warning = n.Message }
	conn, err := pgconn.ConnectConfig(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(context.Background())
	// ask returns the rows, then the warning or error.
	ask := func(settings string) string {
		warning = ""
		results, err := conn.Exec(t.Context(), settings+"; SELECT app, n FROM t").ReadAll()
		var rows [][][]byte
		for _, result := range results {
			rows = append(rows, result.Rows...)
		}
		if e, ok := errors.AsType[*pgconn.PgError](err); ok {
			warning = e.Code + " " + e.Message
		} else if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(fmt.Sprintf("%s %s", rows, warning))
	}
	want := func(settings, want string) {
		t.Helper()
		if got := ask(settings); got != want {
			t.Errorf("after %q\n got %s\nwant %s", settings, got, want)
		}
	}
	eventually(t, "all regions answer", func() bool { return ask("") == "[[ams web 1] [iad web 1] [nrt web 1]]" })

	ams, nrt := w.regions["ams"], w.regions["nrt"]
	ams.change(func() { ams.mode = "refuse" })
	nrt.change(func() { nrt.mode = "cut" })
	const partial = "the answer is partial: it does not cover ams (refused: go away), nrt (refused: the region's answer is truncated)"
	want("", "[] 58000 "+partial)
	want("SET LOCAL firebreak.partial = on", "[[iad web 1]] "+partial)
	want("SET LOCAL firebreak.regions = iad", "[[iad web 1]]")
	want("SET LOCAL firebreak.partial = on; SET LOCAL firebreak.regions = ams", "[] 58000 no region has answered: ams (refused: go away)")
	want("SET LOCAL firebreak.regions = all", `[] 22023 firebreak.regions: there is no region "all"`)
	want("SET LOCAL firebreak.regions = iad; SET LOCAL firebreak.app = web", "[] 22023 both firebreak.app and firebreak.regions are set")

	iad := w.regions["iad"]
	iad.change(func() { iad.mode = "no column" })
	want("", "[] 42703 no such column: region")
	iad.change(func() { iad.mode = "" })

	// A region that hangs delays no statement about the others.
	nrt.change(func() { nrt.mode = "hang" })
	want("SET LOCAL firebreak.regions = iad", "[[iad web 1]]")
}
