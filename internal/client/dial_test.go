package client

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
)

func TestEndpointsShareTheTimeForHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if got := handshakeTime(ctx, 1, time.Minute); got != 30*time.Second {
			t.Errorf("one endpoint has %v", got)
		}
		if got := handshakeTime(ctx, 1, time.Second); got != time.Second {
			t.Errorf("a handshake has %v, longer than the timeout", got)
		}
		if got := handshakeTime(ctx, 3, time.Minute); got != 10*time.Second {
			t.Errorf("each of three has %v", got)
		}
	})
}

// An overloaded host accepts connections but does not answer.
func TestASilentServerIsSaidToBeSilent(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	files := certtest.New(t, "acme").Files(identity.ID{Role: identity.Client, Name: "me"})
	c, err := New(Config{Settings: Settings{Node: lis.Addr().String(), Cert: files.Cert, Key: files.Key, CA: files.CA}})
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("", "fb") // a unix socket's path must be short
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	socket, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	for _, p := range []Endpoint{{Address: lis.Addr().String()}, {Address: socket.Addr().String(), Socket: true}} {
		for limit := 50 * time.Millisecond; ; limit *= 2 { // a busy machine needs longer to start a handshake
			_, err = c.dial(t.Context(), p, limit)
			if err != nil && strings.Contains(err.Error(), "the TLS handshake timed out after "+limit.String()) {
				break
			}
			if limit > 5*time.Second {
				t.Fatal(err)
			}
		}
	}
}
