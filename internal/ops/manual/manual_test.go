package manual

import "testing"

func TestOtherPathsAreNotTakenForPages(t *testing.T) {
	for text, want := range map[string]bool{
		"docs/guides/schema.md describes it":       true,
		"see\ndocs/reference/openapi.json":         true,
		"rebuild (docs/runbooks/global-gone.md).":  true,
		"see https://caddyserver.com/docs/install": false,
		"open /srv/docs/guides/a.csv":              false,
	} {
		if IsNamedIn("", text) != want {
			t.Errorf("%q: want %v", text, want)
		}
	}
}
