//go:build integration

package postgres_test

import (
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

func TestPostgreSQLReadsThePortAsAForeignServer(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL")
	}
	cfg := nodeOf(openDB(t, 0))
	cfg.Token = "secret" // the server may run as another user
	p := serve(t, cfg)
	p.connect("password=secret").run("INSERT INTO things VALUES ('a', 1, 0.5, x'00ff', 1, NULL, 7)")
	_, number, _ := net.SplitHostPort(p.addr)
	conn, err := pgx.Connect(t.Context(), startPostgreSQL(t, `CREATE EXTENSION postgres_fdw;
		CREATE SERVER node FOREIGN DATA WRAPPER postgres_fdw
			OPTIONS (host '127.0.0.1', port '`+number+`', fetch_size '1', options '-c statement_timeout=1min');
		CREATE USER MAPPING FOR PUBLIC SERVER node OPTIONS (password 'secret');
		IMPORT FOREIGN SCHEMA public FROM SERVER node INTO public`))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	c := &client{Conn: conn, t: t}
	c.want("[a 1 0.5 [0 255] true <nil> 7]", "SELECT * FROM things ORDER BY id")
	c.want("[1]", "SELECT count(*) FROM things WHERE id IN ('a', 'b') AND n > 0 AND ok")
	c.want("[a]", "SELECT a.id FROM things a JOIN things b USING (n) LIMIT 1")
	c.want("[a] [<nil>]", "SELECT (SELECT id FROM things WHERE n = g) FROM generate_series(1, 2) g")
	c.fails("0A000", "DELETE FROM things")

	t.Run("its COPY writes the same bytes as ours", func(t *testing.T) {
		c := &client{Conn: conn, t: t}
		c.run("CREATE TEMP TABLE things AS TABLE things; CREATE TEMP TABLE mine AS TABLE mine") // it copies no foreign table
		for _, e := range copies {
			c.wantCopy(e[1], strings.ReplaceAll(e[0], "public.", ""))
		}
	})
}
