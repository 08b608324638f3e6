package web

import (
	"bytes"
	"embed"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
)

//go:embed page
var files embed.FS

// policy is the Content-Security-Policy. The page may only load its own files and call its
// own host, so that text in names cannot run scripts or load anything.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'self'; form-action 'none'; frame-ancestors 'none'"

// firstSegments are the first path segments that a router's HTTP uses: its files, the API
// and the views of the page.
var firstSegments = []string{"static", "api", "region", "hosts", "edges", "routes", "apps", "app", "machine", "node", "sql"}

// UnderAnyPath also serves next below any path prefix, because a proxy may forward the
// prefix under which it serves a router. The prefix ends before the first segment that is
// in firstSegments.
func UnderAnyPath(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		parts := strings.Split(r.URL.EscapedPath(), "/")
		if i := slices.IndexFunc(parts, func(p string) bool { return slices.Contains(firstSegments, p) }); i > 1 {
			at := *r.URL
			at.RawPath = "/" + strings.Join(parts[i:], "/")
			at.Path, _ = url.PathUnescape(at.RawPath) // cannot fail: the whole path was valid
			r = r.WithContext(r.Context())
			r.URL = &at
		}
		next.ServeHTTP(w, r)
	})
}

// Page serves the files of the page. Any other path gets index.html, whose script
// shows the view, or says that there is none.
func Page() http.Handler {
	own, err := fs.Sub(files, "page")
	if err != nil {
		panic(err) // cannot fail: it is embedded above
	}
	index, err := fs.ReadFile(own, "index.html")
	if err != nil {
		panic(err)
	}
	server := http.FileServerFS(own)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-cache") // the files change with the router's version
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			h.Set("Allow", "GET")
			http.Error(w, "this page supports only GET; the API is at /api/v1", http.StatusMethodNotAllowed)
			return
		}
		if name := strings.TrimPrefix(path.Clean(r.URL.Path), "/"); !strings.HasPrefix(name, "static/") {
			h.Set("Content-Type", "text/html; charset=utf-8")
			_, _ = w.Write(bytes.Replace(index, []byte(`<base href="/">`), []byte(`<base href="`+baseHref(r.URL.EscapedPath())+`">`), 1))
			return
		}
		server.ServeHTTP(w, r)
	})
}

// baseHref returns the relative path from a view's address to the root of the page. It must
// be relative, as a proxy may have put a prefix before the path.
func baseHref(address string) string {
	parts := strings.Split(address, "/")[1:]
	if !slices.Contains(firstSegments, parts[0]) {
		return "./"
	}
	return "./" + strings.Repeat("../", len(parts)-1)
}
