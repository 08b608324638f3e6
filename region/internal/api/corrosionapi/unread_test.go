package corrosionapi_test

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/region/internal/api/corrosionapi"
)

const largeQuery = `"SELECT hex(zeroblob(500)) FROM generate_series(1, 2000)"`

func wantWholeResult(t *testing.T, res *http.Response) {
	t.Helper()
	body, err := io.ReadAll(res.Body)
	lines := strings.Split(string(body), "\n")
	if err != nil || len(lines) != 2003 || !strings.HasPrefix(lines[2000], `{"row":[2000,`) || !strings.HasPrefix(lines[2001], `{"eoq"`) {
		t.Errorf("%d lines, which end with %q: %v", len(lines), body[max(len(body)-200, 0):], err)
	}
}

func TestUnreadResultsBlockNoQuery(t *testing.T) {
	s := newServer(t, corrosionapi.Config{})
	client := &http.Client{Transport: &http.Transport{DialContext: narrow.DialContext, DisableKeepAlives: true}}
	var unread []*http.Response
	for range 8 {
		unread = append(unread, s.request(client, "POST", "/v1/queries?timeout=60", largeQuery))
	}
	s.answers("/v1/queries", `"SELECT 1"`, http.StatusOK, `{"row":[1,[1]]}`)
	for _, res := range unread {
		wantWholeResult(t, res)
	}
}

func TestALargeResultNeedsNoDisk(t *testing.T) {
	s := newServer(t, corrosionapi.Config{Dir: filepath.Join(t.TempDir(), "missing")})
	wantWholeResult(t, s.request(h1, "POST", "/v1/queries", largeQuery))
}
