package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A misspelt filter must not return everything.
func TestUnknownParametersAreRefused(t *testing.T) {
	a := New(Config{})
	a.Handle([]Route{{Method: http.MethodGet, Path: "/api/v1/machines", Query: []string{"app", "ended"}, Serve: func(http.ResponseWriter, *http.Request) {}}})
	for query, want := range map[string]string{
		"": "", "?app=web": "", "?ended=true&app=web": "",
		"?ap=web": "unknown parameter \\\"ap\\\": GET /api/v1/machines accepts app, ended", "?app=a;ended=true": "semicolon", "?app=%zz": "invalid URL escape",
	} {
		w := httptest.NewRecorder()
		a.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api/v1/machines"+query, nil))
		if body := w.Body.String(); (w.Code == http.StatusBadRequest) != (want != "") || !strings.Contains(body, want) {
			t.Errorf("%s: %d %s, want %q", query, w.Code, body, want)
		}
	}
}
