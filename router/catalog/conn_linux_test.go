package catalog_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func control(t *testing.T, conn any, do func(fd int) error) {
	raw, err := conn.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Error(err)
		return
	}
	_ = raw.Control(func(fd uintptr) {
		if err := do(int(fd)); err != nil {
			t.Error(err)
		}
	})
}

// The kernel also closes a connection whose machine reads nothing for that long.
func TestUploadsAndStreamsHaveALongerLimit(t *testing.T) {
	var conn atomic.Value
	limit := func() (ms int) {
		control(t, conn.Load(), func(fd int) (err error) {
			ms, err = unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
			return err
		})
		return ms
	}
	whileSent, finish := make(chan int, 1), make(chan struct{})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		whileSent <- limit()
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/stream" {
			w.(http.Flusher).Flush()
			<-finish
		}
	}))
	defer srv.Close()
	tr := holding(&core.App{Endpoints: at(srv.Listener.Addr().String())}).Transport()
	for _, tc := range []struct {
		path       string
		size, want int
	}{{"/", 10, 4000}, {"/", 1 << 20, 60_000}, {"/stream", 10, 4000}} {
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(i httptrace.GotConnInfo) { conn.Store(i.Conn) }})
		resp, err := tr.RoundTrip(httptest.NewRequestWithContext(ctx, "POST", "http://web"+tc.path, strings.NewReader(strings.Repeat("x", tc.size))))
		if err != nil {
			t.Fatal(err)
		}
		if got := <-whileSent; got != tc.want {
			t.Errorf("%+v: %d ms while it is sent", tc, got)
		}
		if tc.path == "/stream" {
			if got := limit(); got != 60_000 {
				t.Errorf("%d ms during a stream", got)
			}
			close(finish)
			if _, _ = io.Copy(io.Discard, resp.Body); limit() != 4000 {
				t.Errorf("%d ms in the pool", limit())
			}
		}
		resp.Body.Close()
	}
}
