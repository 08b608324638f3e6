package postgres_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
)

func TestPortWithoutTLSListensOnlyOnLoopback(t *testing.T) {
	_, err := postgres.Open(postgres.Config{Name: "postgres", Port: postgres.Port{Listen: "0.0.0.0:0", Token: "secret"}})
	if err == nil || !strings.Contains(err.Error(), "loopback") {
		t.Errorf("error is %v", err)
	}
}

func TestLogin(t *testing.T) {
	ca, db := certtest.New(t, "acme"), openDB(t, 0)
	node := ca.Source(identity.ID{Role: identity.Node, Region: "iad", Name: "w1"}, "127.0.0.1")
	open := func(p postgres.Port) port {
		cfg := nodeOf(db)
		cfg.Port, cfg.Identity = p, node
		return serve(t, cfg)
	}
	plain, secure, strict := open(postgres.Port{Token: "secret"}), open(postgres.Port{TLS: true, Token: "secret"}), open(postgres.Port{TLS: true})
	verify := "sslmode=verify-full&sslrootcert=" + node.Files().CA
	with := func(f identity.Files) string { return verify + "&sslcert=" + f.Cert + "&sslkey=" + f.Key }
	operator := ca.Source(identity.ID{Role: identity.Operator, Name: "ann"})
	for _, c := range []struct {
		port       port
		parameters string
		want       string // in the error of a write; empty if it works
	}{
		{plain, "password=secret", ""},
		{plain, "password=secre", "28P01"},
		{plain, "", "28P01"},
		{plain, "password=secret&sslmode=require", "refused TLS"},
		{plain, "password=secret&max_protocol_version=3.2", ""},
		{secure, verify + "&password=secret", ""},
		{secure, verify + "&password=secret&sslnegotiation=direct", ""},
		{secure, verify, "28P01"},
		{secure, "password=secret&sslmode=disable", "requires TLS"},
		{strict, verify + "&password=", "requires a client certificate"},
		{strict, with(operator.Files()), ""},
		{strict, with(ca.Files(identity.ID{Role: identity.Client, Name: "app" + identity.ReaderSuffix})), "25006"},
		{strict, with(ca.Files(identity.ID{Role: identity.Client, Name: "e1"})), "client e1 may not run SQL"},
		{secure, with(ca.Files(identity.ID{Role: identity.Node, Region: "ams", Name: "w1"})), "failed to connect"},
		{secure, with(ca.Files(identity.ID{Role: identity.Global, Name: "g1"})), "failed to connect"},
		{secure, with(certtest.New(t, "acme").Files(identity.ID{Role: identity.Operator, Name: "ann"})), "failed to connect"},
	} {
		conn, err := c.port.dial(c.parameters)
		if err == nil {
			conn.want("", ids)
			_, err = conn.Exec(t.Context(), "DELETE FROM things")
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error is %v, want %q", c.parameters, err, c.want)
		}
	}

	c := strict.connect(with(operator.Files()))
	node.SetRevoked(map[identity.Holder]bool{operator.Holder(): true})
	if _, err := c.rows(ids); err == nil {
		t.Error("a revoked certificate keeps its session")
	}
	if _, err := strict.dial(with(operator.Files())); err == nil {
		t.Error("a revoked certificate logs in")
	}
}

func TestRouterAdmitsNoGlobalNode(t *testing.T) {
	ca, cfg := certtest.New(t, "acme"), nodeOf(openDB(t, 0))
	cfg.Router, cfg.TLS, cfg.Identity = true, true, ca.Source(identity.ID{Role: identity.Router, Name: "r1"})
	global := ca.Files(identity.ID{Role: identity.Global, Name: "g1"})
	_, err := serve(t, cfg).dial("sslmode=require&sslcert=" + global.Cert + "&sslkey=" + global.Key)
	wantCode(t, "28000", err)
}

func TestSessionsAreLimited(t *testing.T) {
	p := serveNode(t)
	first := p.connect("sslmode=disable")
	for range 255 {
		p.connect("sslmode=disable")
	}
	_, err := p.dial("sslmode=disable")
	wantCode(t, "53300", err)
	first.want("[1]", "SELECT 1")
}
