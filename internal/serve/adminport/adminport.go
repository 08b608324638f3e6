// Package adminport serves HTTP for the supervisor and the operator of one process:
// /metrics, /livez, /readyz and /debug/pprof. It does not authenticate callers,
// so it listens on loopback only. Probes serves all but the profiles on any address.
package adminport

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/pprof"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
)

// Config configures a Server.
type Config struct {
	Listen   string               // host:port on loopback; port 0 picks a free port
	Ready    func() error         // returns why the process is not ready; nil means always ready
	Alarms   func() []string      // problems that a person must fix although the process is ready; nil means none
	Registry *prometheus.Registry // metrics for /metrics; nil means none
	Logger   *slog.Logger         // nil discards

	Local map[string]http.Handler // further handlers, by their patterns; Public and Probes lack them
}

// Server is an open admin listener.
type Server = httpd.Server

// New opens the listener. Call Run to serve it, or Close if it never runs.
func New(cfg Config) (*Server, error) {
	return httpd.New(httpd.Config{Name: "admin", Listen: cfg.Listen, Handler: handler(cfg), Logger: cfg.Logger})
}

func handler(cfg Config) http.Handler {
	mux := Public(cfg)
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	for pattern, h := range cfg.Local {
		mux.Handle(pattern, h)
	}
	return mux
}

// Public returns the handlers that every caller with a certificate of the fleet
// may use: /metrics, /livez and /readyz.
func Public(cfg Config) *http.ServeMux {
	if cfg.Registry == nil {
		cfg.Registry = prometheus.NewRegistry()
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(cfg.Registry, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}))
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "alive") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if cfg.Ready != nil {
			if err := cfg.Ready(); err != nil {
				w.Header().Set("Content-Type", "text/plain; charset=utf-8")
				w.WriteHeader(http.StatusServiceUnavailable)
				fmt.Fprintln(w, err)
				return
			}
		}
		fmt.Fprintln(w, "ready")
		if cfg.Alarms != nil {
			for _, a := range cfg.Alarms() {
				fmt.Fprintln(w, a)
			}
		}
	})
	return mux
}
