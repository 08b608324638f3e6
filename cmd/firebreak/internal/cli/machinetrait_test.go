package cli_test

import (
	"strings"
	"testing"
)

func TestCommandsShowWeightsTagsSourcesAndChecks(t *testing.T) {
	t.Parallel()
	socket := []string{"--socket", newFleet(t).worker("iad", "w1").socket}
	ask := func(stdin, line string, wants ...string) string {
		t.Helper()
		got := run(t, stdin, words(line, socket...)...)
		for _, want := range wants {
			if !ok(got) || !strings.Contains(got.out, want) {
				t.Errorf("%s: no %q in %v", line, want, got)
			}
		}
		return got.out
	}
	ask("", "machine publish plain --app web --address 10.0.0.1", "1 changed")
	ask("", "machine list", "MARKS\n")
	ask("", "machine publish a --app web --address 10.0.0.2 --weight 0 --tag blue --tag x,y", "1 changed")
	ask(`{"id":"b","app":"web","state":"starting","health":"failing","metadata":`+
		`{"firebreak":{"source":"docker","result":"HTTP 503","output":"not\u001b[2J\nyet\n"}}}`,
		"machine publish -f -", "2 changed") // the machine and its health
	ask("", "machine list", "WEIGHT  SOURCE  TAGS\n", "docker", "blue,x,y")
	ask("", "machine get a", "gets no traffic: its weight is 0")
	ask("", "machine get b", `Last check of b: HTTP 503: not\x1b[2J; yet`+"\n", "journalctl -u firebreak-worker")
	list := ask("", "machine list -o ndjson", `"weight":0,"tags":["blue","x,y"],"epoch"`, `"source":"docker","result"`)
	ask(list, "machine publish -f -", "0 changed, 4 unchanged")

	ask("", "machine publish c --app web --address 10.0.0.3 --home-only", "1 changed")
	ask("", "machine list", "HOME ONLY")
	list = ask("", "machine list -o ndjson", `{"firebreak":{"home_only":true,"fixed":true}},"home_only":true`)
	ask(strings.Replace(list, `,"home_only":true`, `,"home_only":false`, 1), "machine publish -f -", "1 changed, 4 unchanged")
}
