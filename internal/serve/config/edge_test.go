package config_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// edgeWith parses the example of an edge, with other lines in place of its home.
func edgeWith(lines string) (config.File, error) {
	text := strings.Replace(config.Example(config.RoleEdge), `home = "iad"`, lines, 1)
	return config.Parse(config.RoleEdge, "edge.toml", []byte(text))
}

func TestAnEmptyFailoverListDiffersFromNone(t *testing.T) {
	for line, want := range map[string][]string{
		"": nil, "failover = []": {}, "failover = ['ord', 'ams']": {"ord", "ams"},
	} {
		f, err := edgeWith("home = 'iad'\n" + line)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, f.(*config.Edge).FailoverList()); diff != "" {
			t.Errorf("%q (-want +got):\n%s", line, diff)
		}
	}
}

func TestMistakesInHomeAndFailoverAreNamed(t *testing.T) {
	for lines, want := range map[string]string{
		"home = 'IAD'":                            `home: region name "IAD"`,
		"region = 'iad'":                          `did you mean "home"`,
		"private_networks = ['203.0.113.7']":      `private_networks: "203.0.113.7": want a range`,
		"failover = []":                           "failover: applies only to a proxy that has a home",
		"home = 'iad'\nfailover = 'ams'":          "failover: want a list of strings",
		"home = 'iad'\nfailover = ['*']":          `failover: region name "*"`,
		"home = 'iad'\nfailover = ['iad']":        "is the home",
		"home = 'iad'\nfailover = ['ams', 'ams']": "listed twice",
	} {
		if _, err := edgeWith(lines); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", lines, err, want)
		}
	}
}
