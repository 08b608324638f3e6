package adminport

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"

	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
)

// Probes answers an orchestrator over plain HTTP: the handlers of Public, and /startedz. It outlives
// the role, so /livez also passes while the process joins or opens its database. The zero value
// describes a process that is starting. Safe for concurrent use.
type Probes struct {
	role    atomic.Pointer[http.ServeMux] // nil while no role is open
	started atomic.Bool
}

var errStarting = errors.New("the process is starting: its log says what it waits for")

// Listen opens a listener on any address. Call Run to serve it.
func (p *Probes) Listen(address string, log *slog.Logger) (*Server, error) {
	return httpd.New(httpd.Config{Name: "probes", Listen: address, Public: true, Handler: p, Logger: log})
}

// Show serves the readiness and the metrics of a role.
func (p *Probes) Show(role Config) { p.role.Store(Public(role)) }

// MarkStarted makes /startedz pass.
func (p *Probes) MarkStarted() { p.started.Store(true) }

// Reset undoes Show and MarkStarted.
func (p *Probes) Reset() {
	p.started.Store(false)
	p.role.Store(nil)
}

// ServeHTTP implements [http.Handler].
func (p *Probes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	role := p.role.Load()
	switch {
	case r.URL.Path == "/startedz" && p.started.Load():
		fmt.Fprintln(w, "started")
	case r.URL.Path == "/startedz":
		http.Error(w, errStarting.Error(), http.StatusServiceUnavailable)
	case role == nil:
		Public(Config{Ready: func() error { return errStarting }}).ServeHTTP(w, r)
	default:
		role.ServeHTTP(w, r)
	}
}
