//go:build integration

package postgres_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// startPostgreSQL starts Debian's server on a socket in a private folder, runs some SQL in it, and
// returns its URL.
func startPostgreSQL(t *testing.T, sql string) string {
	t.Helper()
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		need.Missing(t, "Debian's package postgresql (run make deps)")
	}
	dir, err := os.MkdirTemp("/tmp", "pg") // another user cannot enter t.TempDir, and a socket's path must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	attributes := &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT}
	if os.Geteuid() == 0 { // the server refuses to run as root
		const nobody = 65534
		attributes.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
		if err := os.Chown(dir, nobody, nobody); err != nil {
			t.Fatal(err)
		}
	}
	command := func(program, args string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(filepath.Dir(found[0]), program), strings.Fields(args)...)
		cmd.Dir = dir
		cmd.Env = []string{"TZ=UTC"}
		cmd.SysProcAttr = attributes
		return cmd
	}
	if out, err := command("initdb", "-D data -U me --auth=trust --locale=C --encoding=UTF8 --no-sync").CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	server := command("postgres", "-D data -c listen_addresses= -c fsync=off -c jit=off -c log_min_messages=fatal -p 5432 -k "+dir)
	server.Stderr = t.Output()
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Signal(syscall.SIGINT) // fails if it has ended
		_ = server.Wait()
	})
	url := "postgres:///postgres?user=me&port=5432&sslmode=disable&host=" + dir
	var conn *pgconn.PgConn
	exectest.Poll{Within: 2 * time.Minute, Every: 50 * time.Millisecond}.Until(t, "PostgreSQL accepts connections", func() (err error) {
		conn, err = pgconn.Connect(t.Context(), url)
		return err
	})
	defer conn.Close(t.Context())
	if err := conn.Exec(t.Context(), sql).Close(); err != nil {
		t.Fatal(err)
	}
	return url
}
