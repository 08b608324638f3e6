package redact

import (
	"strings"
	"testing"
)

func TestURLLosesItsCredentialsAndItsQuery(t *testing.T) {
	for text, want := range map[string]string{
		"http:/healthz":                    "http:/healthz",
		"http://me:secret@h/up?key=secret": "http://…@h/up?…",
		"http://me:se/c@ret@h/up":          "http://…@h/up",
		"http://me:sec?ret@h/up":           "http://…",
		"/up?user=a@b&key=secret":          "/…",
		"me:secret@h":                      "…@h",
		"command:curl -u me:secret h":      "command:curl …",
	} {
		if got := URL(text); got != want {
			t.Errorf("URL(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestTextChangesOnlyURLs(t *testing.T) {
	const plain = ` in /etc/web@1.toml: did you mean /up? `
	got := Text(`Get "redis://:secret@h/0"` + plain + `"/up?a=\"secret\""`)
	if want := `Get "redis://…@h/0"` + plain + `"/up?…"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCauseIsRecognizedInTheWordsOfCommonTools(t *testing.T) {
	for output, want := range map[string]string{
		"HTTP GET http://me:secret@h/up?a=b: 503 Service Unavailable Output: timed out": "HTTP 503",
		`nomad: Get "http://h/up": dial tcp 192.0.2.1:80: connect: connection refused`:  "connection refused",
		"curl: (22) The requested URL returned error: 401":                              "HTTP 401",
		"wget: server returned error: HTTP/1.1 404 Not Found":                           "HTTP 404",
		"Health check exceeded timeout (1s)":                                            "timed out",
		"/bin/sh: 1: curl: not found":                                                   "command not found",
		"cat: /srv/up: Permission denied":                                               "permission denied",
		"the password is secret":                                                        "",
	} {
		if got := Cause(output); got != want || Cause(got) != got {
			t.Errorf("Cause(%q) = %q, want %q", output, got, want)
		}
	}
}

func FuzzNoSecretIsLeft(f *testing.F) {
	f.Add("a?b", "c@d")
	f.Add("a/b c", `"`)
	f.Fuzz(func(t *testing.T, before, after string) {
		secret := before + "SECRET" + after
		for _, text := range []string{"http://me:" + secret + "@h/up", "http:/up?" + secret} {
			if got := URL(text) + Cause(text); strings.Contains(got, "SECRET") {
				t.Errorf("%q gives %q", text, got)
			}
		}
	})
}
