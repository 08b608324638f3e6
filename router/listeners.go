package router

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net/http"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/accesstable"
	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
	"github.com/firebreak-dev/firebreak/router/web"
)

// openHTTP opens the listener for the HTTP API and the page, unless Config.HTTP is empty.
func (r *Router) openHTTP(api, page http.Handler) (err error) {
	if r.cfg.HTTP == "" {
		return nil
	}
	mux := http.NewServeMux()
	mux.Handle("/api/v1/", httpapi.WithToken(r.cfg.HTTPToken, httpapi.WithCheck(checkCaller, api)))
	mux.Handle("/", page)
	var secure *tls.Config
	if r.cfg.HTTPS {
		secure = r.cfg.Identity.Public()
	}
	r.http, err = httpd.New(httpd.Config{
		Name: "HTTP", Listen: r.cfg.HTTP, TLS: secure, Handler: web.UnderAnyPath(mux), Secured: r.cfg.HTTPToken != "",
		Loopback: &accesstable.Loopback{File: r.cfg.Data, Table: "http"},
		Logger:   r.cfg.Logger, Metrics: r.cfg.Registry,
	})
	return err
}

// checkCaller keeps global nodes from the HTTP API. They may connect to a router, but may not read the
// regions' rows. It also keeps SQL from callers who may not read users' tables.
func checkCaller(r *http.Request) error {
	if caller, _ := rpc.PeerID(r.Context()); caller.Role == identity.Global {
		return errors.New("a global node's certificate may not use the HTTP API of a router")
	}
	if r.URL.Path != "/api/v1/query" {
		return nil
	}
	return cmp.Or(httpd.CheckUser(r), accesstable.CheckTables(rpc.PeerCertificate(r.Context())))
}

// openPostgres opens the PostgreSQL port, if it is configured.
func (r *Router) openPostgres() (err error) {
	if r.cfg.Postgres.Listen == "" {
		return nil
	}
	r.postgres, err = postgres.Open(postgres.Config{
		Port: r.cfg.Postgres, Name: "postgres", Identity: r.cfg.Identity, Release: r.cfg.Version, Dir: r.cfg.Data,
		Reader: r.queries.PostgresReader(), Router: true, Statements: r.statements,
		Logger: r.cfg.Logger, Metrics: r.cfg.Registry,
	})
	return err
}

// closeListeners closes what a failed New has opened.
func (r *Router) closeListeners() {
	_ = r.lis.Close()
	if r.admin != nil {
		_ = r.admin.Close()
	}
	if r.http != nil {
		_ = r.http.Close()
	}
}
