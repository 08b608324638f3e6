package envoyroute

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

const login = `{"@type": type.googleapis.com/envoy.extensions.filters.http.basic_auth.v3.BasicAuthPerRoute, users: {filename: /x}}`

// settingsErrors has a part of the error for each text.
var settingsErrors = map[string]string{
	"":                               "<nil>",
	"# nothing":                      "<nil>",
	`{"route": {"timeout": "5s"}}`:   "<nil>",
	"direct_response: {status: 403}": "<nil>",
	"direct_response: {status: 4}":   "Status",
	"auth_basic on;":                 "want the fields of an Envoy route",
	"rout: {}":                       "unknown field",
	"match: {prefix: /}":             "remove the field match",
	"name: a\n---\nname: b":          "one YAML document",

	"typed_per_filter_config: {basic_auth: " + login + "}": "<nil>",
	"typed_per_filter_config: {basicauth: " + login + "}":  "want basic_auth",
	"typed_per_filter_config: {lua: " + login + "}":        "want basic_auth",
}

func TestNoPartOfSettingsIsIgnored(t *testing.T) {
	for text, want := range settingsErrors {
		if _, err := ParseSettings(text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func FuzzParseSettings(f *testing.F) {
	for text := range settingsErrors {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, err := ParseSettings(text)
		if err != nil {
			return
		}
		if err := PublicRoutes([]Site{{Host: "*.a.test", HTTPS: ":443", Routes: []Route{{Settings: s}}}}).Validate(); err != nil {
			t.Error(err)
		}
	})
}

func TestOnlyTheClusterOfAPoolNamesAPool(t *testing.T) {
	for _, foreign := range []bool{false, true} {
		want := backend.Pool{App: "web", Service: "a.b", Protocol: "h2c", SkipsHome: foreign}
		if got, ok := PoolOf(ClusterOf(want)); !ok || got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	for _, name := range []string{"web", "web/https", "web+blue/http", "web/a/b", Public} {
		if _, ok := PoolOf(name); ok {
			t.Errorf("%s names a pool", name)
		}
	}
}
