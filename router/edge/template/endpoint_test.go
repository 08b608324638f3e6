package template

import (
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
)

func TestTemplatesHaveWeightsAndTags(t *testing.T) {
	f, weighing := start(t), routertest.Weighing
	f.set("web", healthy("iad", "a", "10.0.0.1", weighing(1000, "Blue", "Host(`a`); }")),
		healthy("iad", "b", "10.0.0.2", weighing(4000)), healthy("ams", "c", "10.0.0.3", weighing(3, "green")))
	routertest.Located(t, f.catalog, "web")
	for text, want := range map[string]string{
		`{{range endpoints "web"}}{{.Weight}} {{.HasTag "BLUE"}};{{end}}`: "64 true;256 false;3 false;",
		`{{range endpoints "web+blue"}}{{.Weight}} {{.Tags}}{{end}}`:      "256 [Blue Host_X28_X60a_X60_X29_X3B_X20_X7D]",
		`{{range endpoints "web+green"}}{{.Machine}} {{.Backup}}{{end}}`:  "c false",
		"{{endpoints \"web+host(`a`); }\"}}":                              "[10.0.0.1:80]",
		`{{endpoints "web+none"}} {{endpoints (printf "web+%s" "")}}`:     "[] []",
	} {
		if got := f.render(text); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestATagThatTheProxyRefusesStopsOnlyItsMachine(t *testing.T) {
	for read, want := range map[string]string{`{{.Tags}}`: "1[good]2[fine]", `{{if .HasTag "bad"}}bad{{end}}`: "12"} {
		f := start(t)
		tagged := func(id, tag string) routertest.Machine {
			return healthy("iad", id, "10.0.0."+id, routertest.Weighing(1, tag))
		}
		f.set("web", tagged("1", "good"))
		routertest.Located(t, f.catalog, "web")
		w := &weigher{f, f.renderer(Config{}, `{{range endpoints "web"}}{{.Machine}}`+read+`{{end}}`, Spec{
			To: f.path("to"), Check: "! grep bad {}", Reload: "cp " + f.path("to") + " " + f.path("proxy"),
		})}
		t.Cleanup(w.r.jobs[0].close)
		routertest.Eventually(t, nil, w.update)
		f.set("web", tagged("1", "bad"), tagged("2", "fine"))
		w.want(want, "/1 of app web; fix")
	}
}

func TestRepeatedCallsForALargeAppKeepTheirArgumentsApart(t *testing.T) {
	f := start(t)
	var machines []routertest.Machine
	for i := range manyEndpoints {
		machines = append(machines, healthy("iad", fmt.Sprint("m", i), fmt.Sprint("10.0.0.", i+1)))
	}
	f.set("web", machines...)
	routertest.Located(t, f.catalog, "web")
	got := f.render(`{{len (endpoints "web")}} {{len (endpoints "web")}} {{endpoints "web" "admin"}} {{endpoints "web" "http/udp"}} {{endpoints "web+x"}}`)
	if want := "100 100 [] [] []"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
