//go:build integration

package pgclients

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// poolerConfig makes all clients share one connection to the router. PgBouncer runs as another user,
// so it needs the token.
const poolerConfig = `[databases]
merged = host=%s port=%s user=pool password=%s connect_query='SET statement_timeout = 60000'
[pgbouncer]
listen_addr = %s
listen_port = %s
unix_socket_dir =
auth_type = any
pool_mode = transaction
default_pool_size = 1
user = nobody
server_tls_sslmode = require
ignore_startup_parameters = options
`

// startPooler starts PgBouncer before the database merged, and returns its URL.
func (w *world) startPooler(t *testing.T) string {
	need.Root(t, "run PgBouncer as another user")
	address, err := loopback.Free()
	harness.Check(t, err)
	host, number, _ := net.SplitHostPort(address)
	routerHost, _, _ := net.SplitHostPort(w.tlsRouter.Postgres)
	path := filepath.Join(t.TempDir(), "pgbouncer.ini")
	harness.Check(t, os.WriteFile(path, fmt.Appendf(nil, poolerConfig, routerHost, port(w.tlsRouter), token, host, number), 0o600))
	cmd := exec.CommandContext(t.Context(), need.Program(t, "pgbouncer"), path)
	harness.Check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	url := "postgres://me@" + address + "/merged?sslmode=disable"
	harness.AwaitText(t, "^1\n", func() string {
		r := exectest.Run(t, psql(t, url, "-c", "SELECT 1"))
		return r.Out + r.Err
	})
	return url
}

// A client that obeys the hint gets its partial answer, and the next client does not.
func (w *world) poolerWhileDead(t *testing.T) {
	const count, refused = "SELECT count(*) FROM pets", `^ERROR:  58000: [^\n]*syd`
	url := w.startPooler(t)
	refusal := exectest.Run(t, psql(t, url, "-c", count)).Err
	hint := regexp.MustCompile(`run: (.*COMMIT)\.`).FindStringSubmatch(refusal)
	if hint == nil {
		t.Fatal(refusal)
	}
	for _, s := range []session{
		{"as the hint says", url, strings.Replace(hint[1], "your SELECT", count, 1), `^BEGIN\nSET\nWARNING: [^\n]*syd[^\n]*\n4\nCOMMIT\n$`},
		{"the next client", url, count, refused},
		{"in one query", url, `SET LOCAL firebreak.partial = on\;` + count, `syd.*\n4\n$`},
		{"the client after that", url, count, refused},
		{"for the session", url, "SET firebreak.partial = on", "^ERROR:  0A000: [^\n]*SET LOCAL"},
		{"the client after that attempt", url, count, refused},
	} {
		s.check(t)
	}
}
