package ui

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

type fakeRouter struct{ got *http.Request }

func (f *fakeRouter) RoundTrip(r *http.Request) (*http.Response, error) {
	f.got = r
	return httptest.NewRecorder().Result(), nil
}

func TestOnlyReadsWithTheSecretReachTheRouter(t *testing.T) {
	const own = "http://127.0.0.1:4000"
	for _, c := range []struct {
		method, path, origin string
		code                 int
		sent                 string
	}{
		{"GET", "/S/api/v1/machines/a%2Fb?x=1", "", 200, "/api/v1/machines/a%2Fb?x=1"},
		{"POST", "/S/api/v1/query", own, 200, "/api/v1/query"},
		{"GET", "/S/static/page.js", own, 200, ""},
		{"GET", "/S/metrics", "", 200, ""},
		{"GET", "/S", "", 302, ""},
		{"GET", "/", "", 403, ""},
		{"GET", "/api/v1/fleet", "", 403, ""},
		{"GET", "/SS/api/v1/fleet", "", 403, ""},
		{"POST", "/S/api/v1/query", "http://127.0.0.1:4001", 403, ""},
		{"DELETE", "/S/api/v1/fleet", own, 405, ""},
	} {
		var router fakeRouter
		r := httptest.NewRequest(c.method, own+c.path, nil)
		r.Header = http.Header{"Origin": {c.origin}, "Cookie": {"other=app"}}
		w := httptest.NewRecorder()
		newHandler("S", &router).ServeHTTP(w, r)
		sent := ""
		if router.got != nil {
			sent = router.got.URL.RequestURI() + router.got.Header.Get("Cookie")
		}
		if w.Code != c.code || sent != c.sent {
			t.Errorf("%+v: got %d, and sent %q", c, w.Code, sent)
		}
	}
}
