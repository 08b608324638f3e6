package template

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestTraefikSettingsKeepTheirOrderOrAreRefusedWhole(t *testing.T) {
	for settings, want := range map[string]string{
		"":                  "",
		"# none\n":          "",
		"b: {x: 1}\na: {}":  `{"b":{"x":1}} {"a":{}}`,
		"a: {}\n---\nb: {}": "refused",
		"a: {}\na: {x: 1}":  "refused",
		"a:":                "refused",
		"- a: {}":           "refused",
	} {
		middlewares, ok := parseMiddlewares(settings)
		if got := strings.Join(middlewares, " "); ok == (want == "refused") || ok && got != want {
			t.Errorf("%q: got %q, %t, want %q", settings, got, ok, want)
		}
	}
}

func FuzzTraefikSettings(f *testing.F) {
	f.Add("a: &x {b: \"{{{c}}\\n\"}\nd: *x")
	f.Add("---\n")
	f.Fuzz(func(t *testing.T, settings string) {
		middlewares, _ := parseMiddlewares(settings)
		for _, text := range middlewares {
			if !json.Valid([]byte(text)) || strings.Contains(text, "{{") || strings.Contains(text, "\n") {
				t.Errorf("%q is not one line of JSON without actions", text)
			}
		}
	})
}
