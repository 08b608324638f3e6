//go:build integration

package postgres_test

import (
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

func TestAnotherUserNeedsThePassword(t *testing.T) {
	need.Root(t, "connect as another user")
	other := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = syscall.Fchown(int(fd), 54321, -1) }) // if it fails, so does the test
	}}
	for _, token := range []string{"", "secret"} {
		cfg := nodeOf(openDB(t, 0))
		cfg.Token = token
		client, err := pgconn.ParseConfig("postgres://me:secret@" + serve(t, cfg).addr + "/fleet?sslmode=disable")
		if err != nil {
			t.Fatal(err)
		}
		client.DialFunc = other.DialContext
		conn, err := pgconn.ConnectConfig(t.Context(), client)
		if err == nil {
			_ = conn.Close(t.Context())
		}
		refused := err != nil && strings.Contains(err.Error(), "user 54321 may not write or run SQL here")
		if token == "" && !refused || token != "" && err != nil {
			t.Errorf("token %q: %v", token, err)
		}
	}
}
