package cli_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/router/edge"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

// startEdgeOf runs an edge without a proxy.
func (f *fleet) startEdgeOf(name, router string, cfg edge.Config) (stop func()) {
	f.t.Helper()
	cfg.Identity = f.Source(identity.ID{Role: identity.Client, Name: name})
	cfg.Routers = []string{router}
	cfg.Version = "test"
	e, err := edge.New(cfg)
	if err != nil {
		f.t.Fatal(err)
	}
	return f.Go(e.Run)
}

func routedEdge(home string) edge.Config {
	return edge.Config{Home: home, Proxy: backend.Proxy{Kind: "nginx"}}
}

func hasRow(cells ...string) func(outcome) bool {
	return func(o outcome) bool { return ok(o) && row(o.out, cells...) }
}

func exitsWith(code int, texts ...string) func(outcome) bool {
	return func(o outcome) bool { return o.code == code && says(texts...)(o) }
}

func TestOperatorsSeeAndDecideTheRoutesOfEdgesAtTwoRouters(t *testing.T) {
	s := newServed(t, "ams", "iad")
	me := s.person()
	sees := func(line string, want func(outcome) bool) {
		t.Helper()
		me.sees(want, words(line)...)
	}
	decides := func(line string, want func(outcome) bool) {
		t.Helper()
		me.awaitGlobal()
		sees("route list", ok) // a decision's text depends on the answers of all edges
		me.acts(want, words(line)...)
	}
	s.workers["iad"].says("publish web1 --app web --address 10.0.0.1 --port 80 --route shop.example.com", 0)
	s.workers["iad"].says("publish db1 --app db --address 10.0.0.2 --port 80", 0)
	s.workers["ams"].says("publish web2 --app web --address 10.0.0.3 --port 80 --route staging.example.com", 0)
	sees("route list", exitsWith(0, "what a new edge would decide", "new@iad", "staging.example.com"))
	sees("explain staging.example.com", hasRow("web2", "ams/ams-1", "100 %"))

	second, _ := s.Router("r2", s.global)
	s.startEdgeOf("e-iad", s.flags[1], routedEdge("iad"))
	stop := s.startEdgeOf("e-ams", second, routedEdge("ams"))
	s.startEdgeOf("old", second, edge.Config{Home: "iad", Apps: backend.Apps{"*"}, Templates: []template.Spec{
		{From: s.write("old.tmpl", []byte("{{len apps}}")), To: filepath.Join(s.Dir, "old.conf")},
	}})
	sees("route list", hasRow("shop.example.com", "web", "http", "active", "ams, iad", "e-ams, e-iad"))
	s.workers["ams"].says("publish api1 --app api --address 10.0.0.4 --port 80 --route shop.example.com/api", 0)
	sees("route list", hasRow("shop.example.com/api", "api", "http", "active", "ams", "e-ams", "e-iad"))
	sees("explain https://shop.example.com/api", exitsWith(0, "The edges disagree", "firebreak route accept shop.example.com/api api --home iad"))
	sees("explain staging.example.com --edge e-iad", hasRow("web1", "iad/iad-1", "none: the home does not claim the route"))
	sees("explain http://web.firebreak.internal/", exitsWith(0, "all machines of app web", "traffic"))
	sees("explain https://shop.example.com/api", hasRow("e-iad", "iad", `app web in iad \(100 %\)`))
	sees("explain https://shop.example.com/api", hasRow("e-ams", "ams", `app api in ams \(100 %\)`))
	sees("explain shop.example.com --edge e-iad -v", exitsWith(0, "without a health check: web1", "does not cover certificates"))
	s.workers["ams"].says("publish redis1 --app redis --address 10.0.0.9 --port http=6379/redis", 0)
	sees("explain redis --edge e-iad", says("if iad has ever run it, containers get no machine of another region"))
	sees("explain db.example.com", exitsWith(exit.NotFound, "404"))
	sees("route list --edge nobody", exitsWith(exit.Failed, "no edge"))
	me.acts(exitsWith(exit.Usage), "route", "accept", "shop.example.com", "")

	decides("route accept shop.example.com/api api --home iad", prints("accepted for app api"))
	decides("route accept shop.example.com next", prints("no request moves"))
	s.workers["ams"].says("publish next1 --app next --address 10.0.0.5 --port 80 --route shop.example.com", 0)
	sees("explain shop.example.com --edge e-ams", prints("http of app next"))
	sees("explain shop.example.com --edge e-iad", exitsWith(0, "http of app web", "no acceptance gives it"))
	s.workers["ams"].says("withdraw next1", 0)
	sees("route list", hasRow("shop.example.com/api", "api", "http", "active", "ams, iad", "e-ams, e-iad *$"))
	sees("status", says("notice: at old,", "APP.anything: db, redis. "))
	decides("route remove shop.example.com/api", prints("machines of api still claim it"))
	sees("explain shop.example.com/api --edge e-iad", prints("leads to the service http of app web"))

	s.workers["ams"].says("withdraw web2", 0)
	sees("explain staging.example.com", exitsWith(exit.NotFound, "503", "firebreak route remove staging.example.com"))
	decides("route remove staging.example.com", ok)
	sees("explain staging.example.com", exitsWith(exit.NotFound, "the answer is 404"))

	s.workers["ams"].says("publish old1 --app old --address 10.0.0.6 --port 80 --route docs.example.com/api", 0)
	sees("explain docs.example.com/api --edge e-iad", prints("http of app old"))
	s.workers["iad"].says("publish docs1 --app docs --address 10.0.0.7 --port 80 --route docs.example.com", 0)
	sees("explain docs.example.com/api", func(o outcome) bool {
		return says("http of app docs", "accept docs.example.com/api old --home iad")(o) && !says("--home ams")(o)
	})
	sees("status", says("docs.example.com/api, but app docs uses that host name in region iad, so the edges of iad ignore"))
	s.workers["ams"].says("publish next2 --app next --address 10.0.0.8 --port 80 --route docs.example.com", 0)
	sees("explain docs.example.com --edge e-ams", prints("http of app next"))
	decides("route accept docs.example.com next", prints("the edges of iad keep their app"))
	stop()
	sees("route list", exitsWith(exit.Partial, "e-ams: ", "shop.example.com"))
}

func TestADecisionSaysThatItNeedsAGlobalNode(t *testing.T) {
	f := newFleet(t)
	g, stop := f.Global("g1")
	stop()
	line := words("route accept a.test a --node "+g.GRPC, f.as(identity.Operator)...)
	once(t, exitsWith(exit.Unanswered, "needs a global node"), line...)
}

// prints accepts a command that succeeds and prints a text.
func prints(text string) func(outcome) bool {
	return func(o outcome) bool { return ok(o) && strings.Contains(o.out, text) }
}
