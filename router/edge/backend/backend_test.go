package backend_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

func TestSplitNameDropsOnlyAPort(t *testing.T) {
	for name, want := range map[string][3]string{
		"web": {"web"}, "web/http": {"web", "", "http"}, "web:443": {"web"}, "web:443/http": {"web", "", "http"},
		"web:70000": {"web:70000"}, "web:http": {"web:http"},
		"web+blue:443/http": {"web", "blue", "http"}, "web+env:prod": {"web", "env:prod"},
		"web+": {"web+"}, "web/a+b": {"web", "", "a+b"},
	} {
		if app, tag, service := backend.SplitName(name); [3]string{app, tag, service} != want {
			t.Errorf("%s: got %q, %q and %q, want %q", name, app, tag, service, want)
		}
	}
}

func TestLabelsAreSafeInDNSAndDistinct(t *testing.T) {
	seen := map[string]bool{}
	for id, prefix := range map[string]string{
		"m1": "m1-", "M1": "m1-", "_a..b_": "a-b-", "äö": "", strings.Repeat("x", 128): strings.Repeat("x", 24) + "-",
	} {
		for _, at := range [][2]string{{"iad", "w1"}, {"iad", "w2"}, {"ams", "w1"}} {
			label := backend.Label(&catalog.Endpoint{Region: at[0], Worker: at[1], Machine: id})
			hash, found := strings.CutPrefix(label, prefix)
			if !found || len(hash) != 12 || seen[label] {
				t.Errorf("%s on %v: got %q, want %q and a new hash", id, at, label, prefix)
			}
			seen[label] = true
		}
	}
}

func TestWhichAppsAreOfferedAndWhichAnswersKnown(t *testing.T) {
	one := make([]catalog.Endpoint, 1)
	for _, c := range []struct {
		name            string
		view            catalog.View
		amongAll, known bool
	}{
		{"no answer", catalog.View{}, false, false},
		{"half an answer", catalog.View{Endpoints: one}, false, false},
		{"machines, while a region is missing", catalog.View{Whole: true, Endpoints: one}, true, true},
		{"idle machines, while a region is missing", catalog.View{Whole: true, Idle: 1}, true, false},
		{"none, in any region", catalog.View{Whole: true, WasCovered: true}, false, true},
	} {
		all, named := backend.Apps{catalog.AllApps}, backend.Apps{"web"}
		if all.Has("web", c.view) != c.amongAll || backend.Known(c.view) != c.known {
			t.Errorf("%s: among all apps %v, known %v", c.name, all.Has("web", c.view), backend.Known(c.view))
		}
		if !named.Has("web", c.view) || named.Has("api", c.view) || all.Has(catalog.AllApps, c.view) {
			t.Errorf("%s: want the named app offered, and neither another nor the star", c.name)
		}
	}
}
