//go:build integration

package pgclients

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

const token = "0fba11ed0fba11ed"

// options of every session give a statement the longest time allowed, so that a busy host fails no test.
const options = "-c statement_timeout=1min"

// world is a fleet with one node in each of the regions ams, iad and syd, and two routers.
type world struct {
	*real.Fleet
	binary string
	certs  string // directory with ca.pem, and the certificates of the client "tool" and the operator "me"

	node, router       devfleet.Node // of iad and the first router: no TLS and no token
	tlsNode, tlsRouter devfleet.Node // of ams and the second router: TLS and the token
	readOnly           string        // address of the read-only port of node
}

func start(t *testing.T) *world {
	t.Helper()
	w := &world{binary: harness.Build(t, "cmd/firebreak"), certs: t.TempDir()}
	var err error
	w.readOnly, err = loopback.Free()
	harness.Check(t, err)
	schema, err := filepath.Abs("testdata/schema.sql")
	harness.Check(t, err)
	harness.Check(t, os.WriteFile(w.file("token"), []byte(token+"\n"), 0o600))
	w.Fleet, err = real.Open(real.Config{
		Spec:      devfleet.Spec{Regions: []fleet.Region{"ams", "iad", "syd"}, Workers: 1, Globals: 1, Routers: 2},
		Processes: true, Binary: w.binary, Schema: schema, Edit: w.configure,
	})
	harness.Check(t, err)
	t.Cleanup(func() { harness.Check(t, w.Close()) })
	plan := w.Plan()
	w.node, w.tlsNode = plan.In("iad")[0], plan.In("ams")[0]
	w.router, w.tlsRouter = plan.Of(devfleet.Router)[0], plan.Of(devfleet.Router)[1]
	harness.Check(t, w.StartAll(t.Context()))

	w.firebreak(t, "tls", "issue", "--dir", filepath.Join(w.Dir(), "ca"), "--out", w.certs, "--role", "client", "--name", "tool--reader", "--file", "tool")
	w.firebreak(t, "tls", "issue", "--dir", filepath.Join(w.Dir(), "ca"), "--out", w.certs, "--role", "operator", "--name", "me")
	for _, n := range plan.Of(devfleet.Region) {
		w.firebreak(t, "exec", "--socket", w.Socket(n), "REPLACE INTO pets VALUES ('cat', 4, 4.5), ('hen', 2, 2.25)")
	}
	for _, url := range []string{plain(w.router), w.withToken(w.tlsRouter)} {
		conn := connect(t, url)
		harness.Await(t, "a router reaches all regions", func() error {
			tag, err := conn.Exec(t.Context(), "SELECT name FROM pets")
			if err == nil && tag.RowsAffected() != 6 {
				err = fmt.Errorf("%d pets", tag.RowsAffected())
			}
			return err
		})
	}
	return w
}

func (w *world) configure(n devfleet.Node, f config.File) {
	secure := config.Postgres{Listen: n.Postgres, TLS: true, TokenFile: w.file("token")}
	switch n {
	case w.node:
		f.(*config.Region).PostgresReadOnly.Listen = w.readOnly
	case w.tlsNode:
		f.(*config.Region).Postgres = secure
	case w.tlsRouter:
		f.(*config.Router).Postgres = secure
	}
}

func (w *world) file(name string) string { return filepath.Join(w.certs, name) }

func (w *world) firebreak(t *testing.T, args ...string) {
	t.Helper()
	if r := exectest.Run(t, exec.CommandContext(t.Context(), w.binary, args...)); r.Code != 0 {
		t.Fatalf("firebreak %v: %v", args, r)
	}
}

// plain returns the URL of a port without TLS.
func plain(n devfleet.Node) string { return portURL(n) + "&sslmode=disable" }

// portURL lets each region answer by itself at a router.
func portURL(n devfleet.Node) string {
	database := "fleet"
	if n.Role == devfleet.Router {
		database = "regions"
	}
	return "postgres://me@" + n.Postgres + "/" + database + "?" + optionsParameter("")
}

// optionsParameter returns the parameter of a URL with our options and more. psql uses the last one.
func optionsParameter(more string) string {
	return "options=" + strings.NewReplacer(" ", "%20", "=", "%3D").Replace(options+more)
}

// verified returns the URL of a port with TLS, without credentials.
func (w *world) verified(n devfleet.Node) string {
	return portURL(n) + "&sslmode=verify-full&sslrootcert=" + w.file("ca.pem")
}

func (w *world) withToken(n devfleet.Node) string { return w.verified(n) + "&password=" + token }

func (w *world) withCertificate(n devfleet.Node, name string) string {
	return w.verified(n) + "&sslcert=" + w.file(name+".pem") + "&sslkey=" + w.file(name+".key")
}

func port(n devfleet.Node) string {
	_, port, _ := net.SplitHostPort(n.Postgres)
	return port
}

func connect(t *testing.T, url string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	harness.Check(t, err)
	t.Cleanup(func() { conn.PgConn().Conn().Close() })
	return conn
}

// All clients share one fleet: first whole, then without the region syd.
func TestClients(t *testing.T) {
	w := start(t)
	t.Run("catalog", func(t *testing.T) {
		w.driversReadTheCatalog(t)
		t.Run("psql", w.psqlReadsTheCatalog)
	})
	t.Run("alive", func(t *testing.T) {
		w.drivers(t, "alive", whileAlive)
		t.Run("tools", w.toolsWhileAlive)
		t.Run("psql", w.psqlWhileAlive)
		t.Run("grafana", w.grafanaWhileAlive)
	})
	harness.Check(t, w.Kill(t.Context(), w.Plan().In("syd")...))
	t.Run("dead", func(t *testing.T) {
		w.drivers(t, "dead", whileDead)
		t.Run("tools", w.toolsWhileDead)
		t.Run("psql", w.psqlWhileDead)
		t.Run("grafana", w.grafanaWhileDead)
		t.Run("pgbouncer", w.poolerWhileDead)
		t.Run("refusals", w.refusalsWhileDead)
	})
}
