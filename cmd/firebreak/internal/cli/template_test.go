package cli_test

import (
	"strings"
	"testing"
)

func TestTemplateFollowsItsHomeAndFailoverFlags(t *testing.T) {
	t.Parallel()
	web := trafficCase{app: "web", machines: []string{"iad a 10.0.0.1 80", "ams b 10.0.0.2 80"}}
	f := newTrafficFleet(t, "", []trafficCase{trafficCases[0], web}) // the fleet waits for the first case
	from := f.write("web.tmpl", []byte(`pool:{{range endpoints "web" "http"}} {{.Address}}{{end}}`))
	for flags, want := range map[string]string{
		"--home ams":                "pool: 10.0.0.2:80",
		"--home ewr --failover iad": "pool: 10.0.0.1:80",
		"--home ewr --failover []":  "pool:",
	} {
		got := run(t, "", append(words("template --once "+from+":- "+flags, f.flags...), "--timeout", "1m")...)
		if got.code != 0 || strings.TrimSpace(got.out) != want {
			t.Errorf("%s: want %q, got %v", flags, want, got)
		}
	}
}
