package visitor

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// endpoints is a catalog by app.
type endpoints map[string]catalog.View

func (e endpoints) Watch(string) {}

func (e endpoints) Lookup(app string) (catalog.View, bool) {
	v, ok := e[app]
	return v, ok
}

func TestACatalogMustShowEveryEndpointAndNoOther(t *testing.T) {
	endpoint := func(m devfleet.Machine) catalog.Endpoint {
		return catalog.Endpoint{Region: string(m.Region), Worker: string(m.Worker), Machine: string(m.ID), App: string(m.App)}
	}
	iad, ams := devfleet.Place{Region: "iad", Worker: "iad-1"}, devfleet.Place{Region: "ams", Worker: "ams-1"}
	truth := devfleet.Snapshot{{Place: ams, ID: "c", App: "web"}, {Place: iad, ID: "a", App: "web"}, {Place: iad, ID: "b", App: "api"}}
	for _, c := range []struct {
		name   string
		change func(endpoints)
		want   string
	}{
		{"true", func(endpoints) {}, ""},
		{"app missing", func(e endpoints) { delete(e, "api") }, "app api is not in the catalog yet"},
		{"endpoint missing", func(e endpoints) { e["web"] = catalog.View{Complete: true, Endpoints: e["web"].Endpoints[:1]} }, "app web: missing iad/iad-1/a"},
		{"endpoint of an app without machines", func(e endpoints) {
			e["old"] = catalog.View{Complete: true, Endpoints: e["api"].Endpoints}
		}, "app old: unexpected iad/iad-1/b"},
		{"incomplete", func(e endpoints) { e["api"] = catalog.View{Endpoints: e["api"].Endpoints} }, "app api is incomplete"},
		{"suspect", func(e endpoints) { e["api"].Endpoints[0].Suspect = true }, "iad/iad-1/b is suspect"},
	} {
		e := endpoints{
			"web": {Complete: true, Endpoints: []catalog.Endpoint{endpoint(truth[0]), endpoint(truth[1])}},
			"api": {Complete: true, Endpoints: []catalog.Endpoint{endpoint(truth[2])}},
			"old": {Complete: true},
		}
		c.change(e)
		got := CheckCatalog(&devfleet.Look{Truth: truth, Apps: []fleet.App{"api", "old", "web"}}, "catalog", e, "")
		if got.OK != (c.want == "") || !strings.Contains(got.Detail, c.want) {
			t.Errorf("%s: ok %v: %s", c.name, got.OK, got.Detail)
		}
	}
}
