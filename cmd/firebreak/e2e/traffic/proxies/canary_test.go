//go:build integration

package proxies

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// tripsOnOneMachine lists the machines, and makes a file that nginx refuses if one is called poison.
const tripsOnOneMachine = `{{range apps}}{{range endpoints .}}
# machine {{.Machine}}
{{if eq .Machine "poison"}}no_such_directive;{{end}}{{end}}{{end}}`

// No edge has the row's region as its home, so one of them goes first.
func TestARowThatNginxRefusesStopsAtTheFirstEdge(t *testing.T) {
	programOf(t, realproxy.Nginx)
	w := newWorld(t, devfleet.Spec{Regions: []fleet.Region{"iad"}, Workers: 2, Globals: 1, Routers: 1})
	w.change(0, start("web-1", "web"))
	edges := []string{"e1", "e2", "e3", "e4"}
	for _, name := range edges {
		w.startHost(realproxy.Config{Name: name, Proxies: map[realproxy.Kind]string{realproxy.Nginx: ""}, Change: func(c *config.Edge) {
			text, err := os.ReadFile(c.Templates[0].From)
			w.must(err)
			c.Templates[0].From = w.write(name+".tmpl", string(text)+tripsOnOneMachine)
		}})
	}
	canaries := func() *routerv1.ListCanariesResponse {
		list, err := w.Router(w.Plan().Of(devfleet.Router)[0]).ListCanaries(t.Context(), &routerv1.ListCanariesRequest{})
		w.must(err)
		return list
	}
	allHave := func(machine string) {
		t.Helper()
		for _, name := range edges {
			w.contains(func() string { return w.read(name + "/nginx/firebreak.conf") }, "# machine "+machine+"\n")
		}
	}
	w.change(1, start("web-2", "web"))
	allHave("web-2")

	w.change(0, start("poison", "web"))
	w.eventually(func() string {
		if list := canaries(); len(list.GetHolds()) == 0 {
			return fmt.Sprint("no hold: ", list)
		}
		return ""
	})
	holds := canaries().GetHolds()
	if len(holds) != 1 || holds[0].GetMachine() != "poison" || len(holds[0].GetProxies()) != 1 {
		t.Fatalf("holds: %v", holds)
	}
	tried := holds[0].GetProxies()
	w.change(1, start("web-3", "web"), start("api-1", "api"))
	allHave("api-1") // web waits, and nothing else does

	w.change(0, devfleet.Change{ID: "poison", Gone: true}, start("web-4", "web"))
	allHave("web-3")
	allHave("web-4")
	w.eventually(func() string {
		if list := canaries(); len(list.GetHolds()) != 0 {
			return fmt.Sprint("after the row was withdrawn: ", list)
		}
		return ""
	})
	for _, name := range edges {
		if refused := strings.Contains(w.read(name+"/log"), "no_such_directive"); refused != slices.Contains(tried, name) {
			t.Errorf("the nginx of %s has refused a file: %v; the hold names %q", name, refused, tried)
		}
	}
}
