package web

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

// A proxy may serve a router below any path. It may forward that path or remove it.
func TestThePageFindsItsFilesUnderAnyPath(t *testing.T) {
	page := UnderAnyPath(Page())
	for _, prefix := range []string{"", "/fleet", "/tools/fleet", "/a%20b"} {
		for _, view := range []string{"/", "/apps", "/app/web", "/app/a%2Fb", "/node/iad/static", "/machine?id=x"} {
			for _, off := range []bool{true, false} {
				seen, _ := url.Parse("https://ops.example" + prefix + view) // the URL in the browser
				ask := prefix + view
				if off {
					ask = view
				}
				rec := httptest.NewRecorder()
				page.ServeHTTP(rec, httptest.NewRequest(http.MethodGet, ask, nil))
				_, rest, _ := strings.Cut(rec.Body.String(), `<base href="`)
				base, _, _ := strings.Cut(rest, `"`)
				root, err := seen.Parse(base)
				if err != nil || root.EscapedPath() != prefix+"/" {
					t.Errorf("%s, asked for as %s: the page begins at %v, %v", seen, ask, root, err)
				}
				file := httptest.NewRecorder()
				ask = strings.TrimSuffix(ask, view) + "/static/page.js"
				if page.ServeHTTP(file, httptest.NewRequest(http.MethodGet, ask, nil)); !strings.Contains(file.Header().Get("Content-Type"), "javascript") {
					t.Errorf("%s is %d %s", ask, file.Code, file.Header().Get("Content-Type"))
				}
			}
		}
	}
}
