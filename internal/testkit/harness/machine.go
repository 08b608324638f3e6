package harness

import (
	"io"
	"net"
	"net/http"
	"strconv"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
)

// Machine is a web server on a host that answers the judge's requests.
type Machine struct {
	*http.Server
	Port int
}

// Serve starts a machine that runs until the test ends. Port 0 picks a free one. Nothing is published.
func (h *Host) Serve(t testing.TB, identity judge.Machine, port int) Machine {
	t.Helper()
	listener, err := h.Listen(net.JoinHostPort(h.IP, strconv.Itoa(port)))
	Check(t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the judge notices a short echo
		identity.Identify(w.Header())
		_, _ = w.Write(body)
	})}
	go server.Serve(listener)
	t.Cleanup(func() { _ = server.Close() })
	return Machine{server, listener.Addr().(*net.TCPAddr).Port}
}
