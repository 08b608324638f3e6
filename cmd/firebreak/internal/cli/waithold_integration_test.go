//go:build integration

package cli_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/router/edge"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

func TestWaitAndExplainNameTheHoldOfAMachine(t *testing.T) {
	s := newServed(t, "iad")
	me := s.person()
	w := s.workers["iad"]
	w.says("publish good --app web --address 192.0.2.1 --port http=80", 0)
	from := s.write("from", []byte(`{{range endpoints "web"}}{{.Machine}} {{end}}.`))
	for _, name := range []string{"e1", "e2", "e3"} {
		to := filepath.Join(s.Dir, name+".conf")
		s.startEdgeOf(name, s.flags[1], edge.Config{Home: "iad", Templates: []template.Spec{{From: from, To: to, Reload: "! grep -q bad " + to}}})
	}
	waitEnds := func(id string, code int, text string) { // a wait only observes
		t.Helper()
		fleettest.Eventually(t, "wait for "+id+" says "+text, func() bool {
			return exitsWith(code, text)(run(t, "", words("wait --timeout 300ms --served "+id, "--socket", w.socket)...))
		})
	}
	waitEnds("good", exit.Complete, "Served by e1, e2, e3")
	me.sees(func(o outcome) bool { return strings.Count(o.out, " ready ") == 3 }, "canary", "list")

	w.says("publish bad --app web --address 192.0.2.2 --port http=80", 0)
	waitEnds("bad", exit.Failed, "has not passed its check with bad")
	me.sees(says("1 of 2 machines of web", "from edge e3; 1 held back", "held back: its latest change"), "explain", "web", "--edge", "e3")
	me.acts(ok, "canary", "deny", "iad/iad-1")
	me.sees(says("held back: an operator denied"), "explain", "web", "--edge", "e3")
	waitEnds("bad", exit.Failed, "has not passed its check with bad")
}
