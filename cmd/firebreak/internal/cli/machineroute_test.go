package cli_test

import (
	"strings"
	"testing"
)

func TestPublishRefusesABadRoute(t *testing.T) {
	t.Parallel()
	w := newFleet(t).worker("iad", "w1")
	const publish = "publish a --app web --address 10.0.0.1 "
	w.says(publish+"--port 80 --route a.example --route b.example:80", 2, "leave out the scheme and the port")
	w.says(publish+"--port 80/htpp --route a.example", 2, "change it to http")
	w.says(publish+"--port 22 --port 80 --route a.example", 2, "name only one of them http")
	w.says("get a", 3)
	w.says(publish+"--port 80/htpp", 0, "change it to http")
	w.says(publish+"--port 22 --port http=80 --route a.example", 0, "1 changed")

	list := run(t, "", words("machine list -o ndjson --socket "+w.socket)...).out
	for _, c := range []struct{ routes, want string }{{`["a.example"]`, "0 changed"}, {`["a_b"]`, "line 1"}, {`[]`, "1 changed"}} {
		line := strings.Replace(list, `,"routes":["a.example"]`, `,"routes":`+c.routes, 1)
		if got := run(t, line, words("machine publish -f - --socket "+w.socket)...); !strings.Contains(got.out+got.err, c.want) {
			t.Errorf("%s: %v, want %q", line, got, c.want)
		}
	}
}

func TestRoutesSurviveDrainsAndHandOvers(t *testing.T) {
	t.Parallel()
	w := newFleet(t).worker("iad", "w1")
	const routes = "a.example,*.b.example/api"
	const takeover = "takeover a --app web --address 10.0.0.2"
	w.says("publish a --app web --address 10.0.0.1 --port 80 --route A.example --route *.b.example/api/", 0)
	for _, line := range []string{"drain a", "undrain a", "takeover a", takeover + " --port 81"} {
		w.says(line, 0)
		w.says("get a", 0, routes)
	}
	w.says("move a --to ams/w9", 0, " --route '"+routes+"'\n")
	w.says("get a", 0, " --route '"+routes+"'\n")
	w.says(takeover+" --port a=1 --port b=2", 2, "replace them with --route")
	w.says(takeover+" --port a=1 --port b=2 --route c.example=b", 0)
	w.says("get a", 0, " c.example=b\n")
}
