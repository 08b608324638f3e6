package router_test

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/router"
)

// browser is an HTTP client of a router.
type browser struct {
	t    testing.TB
	base string
}

func browse(t testing.TB, r *router.Router) browser {
	return browser{t: t, base: "http://" + r.Addresses().HTTP}
}

func (b browser) do(ctx context.Context, method, path, body string, header ...string) *http.Response {
	b.t.Helper()
	req, err := http.NewRequestWithContext(ctx, method, b.base+path, strings.NewReader(body))
	if err != nil {
		b.t.Fatal(err)
	}
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i < len(header); i += 2 {
		if req.Header.Set(header[i], header[i+1]); header[i] == "Host" {
			req.Host = header[i+1]
		}
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { res.Body.Close() })
	return res
}

// get returns the status and the JSON of a response.
func (b browser) get(path string, header ...string) (int, map[string]any) {
	b.t.Helper()
	res := b.do(b.t.Context(), http.MethodGet, path, "", header...)
	raw, err := io.ReadAll(res.Body)
	if err != nil {
		b.t.Fatal(err)
	}
	out := map[string]any{}
	_ = json.Unmarshal(raw, &out)
	out["raw"] = string(raw)
	return res.StatusCode, out
}

// lines reads a stream of JSON until see returns true.
func (b browser) lines(path string, see func(map[string]any) bool) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Minute)
	defer cancel()
	in := bufio.NewScanner(b.do(ctx, http.MethodGet, path, "").Body)
	in.Buffer(nil, 1<<20)
	for in.Scan() {
		line := map[string]any{}
		if json.Unmarshal(in.Bytes(), &line) == nil && see(line) {
			return
		}
	}
	b.t.Fatalf("%s ended before the line came: %v", path, in.Err())
}

func fleetOfTwo(t *testing.T, token string) (*world, browser) {
	w := newWorld(t, "ams", "iad")
	w.token = token
	w.regions["iad"].set("web", 2)
	w.global.report("iad", "web")
	c, r, _ := w.router(t.TempDir(), w.global.addr)
	ready(t, c, 2)
	return w, browse(t, r)
}

func TestHTTPAnswersAcrossRegionsWithCoverage(t *testing.T) {
	w, b := fleetOfTwo(t, "")
	w.regions["iad"].change(func() { w.regions["iad"].alarms = []string{"the disk is full: make room"} })
	for path, want := range map[string][]string{
		"/api/v1/status":              {`"node":"r1"`},
		"/api/v1/fleet":               {`"fleet":"test"`, `"region":"iad"`, `"state":"dead"`, `the disk is full`, `firebreak leave iad/iad-w2 --no-revoke`, `"coverage":{"ams":{"state":"live"`},
		"/api/v1/regions":             {`"machines":2`, `"complete":true`},
		"/api/v1/nodes":               {`"name":"iad-w2"`, `"role":"router"`, `"complete":true`},
		"/api/v1/alarms":              {`make room`, `"where":["iad/iad-w1"]`, `"complete":true`},
		"/api/v1/nodes/iad/iad-w1":    {`"fit":true`},
		"/api/v1/nodes/router/r1":     {`"ready":true`},
		"/api/v1/apps?name=we":        {`"at_least":{"iad":2}`, `"complete":true`},
		"/api/v1/apps/web":            {`"region":"iad","worker":"iad-w1"`, `"at_least":2`, `"ams":{"state":"pruned"`, `"complete":true`},
		"/api/v1/where/web":           {`"id":"web-1"`, `"complete":true`},
		"/api/v1/machines/web-0":      {`"region":"iad"`, `"ams":{"state":"live"`, `"complete":true`},
		"/api/v1/apps/wib":            {`"machines":[]`, `"near":["web"]`},
		"/api/v1/changes":             {`"changes":[`},
		"/api/v1/openapi.json":        {`"Firebreak router"`, `"updates_per_second"`},
		"/api/v1/machines/%22%3Cb%3E": {`"machines":[]`},
	} {
		poll := exectest.Poll{Within: time.Minute, Every: 200 * time.Millisecond} // a region that answers late is missing once
		poll.Until(t, path, func() error {
			status, got := b.get(path)
			text := strings.ReplaceAll(got["raw"].(string), `": `, `":`)
			i := slices.IndexFunc(want, func(one string) bool { return !strings.Contains(text, one) })
			if status != http.StatusOK || i >= 0 {
				return fmt.Errorf("%d, lacks %q:\n%s", status, want[max(i, 0)], text)
			}
			return nil
		})
	}
	res := b.do(t.Context(), http.MethodPost, "/api/v1/query", `{"sql": "SELECT app, n FROM x"}`)
	raw, _ := io.ReadAll(res.Body)
	for _, want := range []string{`{"columns":["app","n"]}`, `{"region":"iad","row":["web",2]}`, `"complete":true`} {
		if !strings.Contains(string(raw), want) {
			t.Errorf("query lacks %s:\n%s", want, raw)
		}
	}
	w.regions["ams"].stop()
	eventually(t, "the region that is down is named", func() bool {
		_, got := b.get("/api/v1/regions")
		return got["complete"] == false && strings.Contains(got["raw"].(string), `"ams":{"state":"unreachable"`)
	})
}

func TestHTTPRefuses(t *testing.T) {
	_, b := fleetOfTwo(t, "")
	for path, want := range map[string]struct {
		status int
		text   string
	}{
		"/api/v1/nosuch":                               {404, "openapi.json"},
		"/api/v1/nodes/iadd/x":                         {404, "known regions include iad"},
		"/api/v1/nodes/iad/iad-w7":                     {404, "iad-w7"},
		"/api/v1/nodes/global/g9":                      {404, "g9"},
		"/api/v1/apps/Web":                             {400, "lower-case"},
		"/api/v1/apps?limit=0":                         {400, "1 to 1000"},
		"/api/v1/machines/" + strings.Repeat("x", 129): {400, "limit of 128"},
		"/api/v1/machines?worker=w1":                   {400, "want the parameters 'region' and 'worker'"},
		"/api/v1/watch?app=%00":                        {400, "lower-case"},
		"/api/v1/changes?since=x":                      {400, "number of a change"},
	} {
		if status, got := b.get(path); status != want.status || got["error"] == nil || !strings.Contains(got["raw"].(string), want.text) {
			t.Errorf("%s: %d %v, want %d and %q", path, status, got["raw"], want.status, want.text)
		}
	}
	if res := b.do(t.Context(), http.MethodPost, "/api/v1/query", `{"sql": "`+strings.Repeat("x", 300<<10)+`"}`); res.StatusCode != http.StatusRequestEntityTooLarge {
		t.Errorf("a large body: %s", res.Status)
	}
	if status, _ := b.get("/api/v1/fleet", "Host", "evil.example:80"); status != http.StatusMisdirectedRequest {
		t.Errorf("a page of another name reads the fleet: %d", status)
	}
}

func TestAppsCanBePaged(t *testing.T) {
	w, b := fleetOfTwo(t, "")
	for _, app := range []string{"db-10", "db-2"} {
		w.regions["iad"].set(app, 1)
		w.global.report("iad", app)
	}
	path, got := "/api/v1/apps?limit=1", ""
	eventually(t, "three apps", func() bool { _, all := b.get("/api/v1/apps"); return len(all["apps"].([]any)) == 3 })
	for range 3 {
		_, page := b.get(path)
		for _, app := range page["apps"].([]any) {
			got += fmt.Sprint(app.(map[string]any)["app"], " ")
		}
		path = fmt.Sprintf("/api/v1/apps?limit=1&after=%v", page["after"])
		if page["more"] != (page["after"] != "") {
			t.Errorf("more %v, after %v", page["more"], page["after"])
		}
	}
	if got != "db-2 db-10 web " {
		t.Errorf("the pages had %q", got)
	}
}

func TestHTTPAsksForItsTokenAndThePageDoesNot(t *testing.T) {
	_, b := fleetOfTwo(t, "secret")
	if status, _ := b.get("/api/v1/fleet"); status != http.StatusUnauthorized {
		t.Errorf("without a token: %d", status)
	}
	if status, _ := b.get("/api/v1/fleet", "Authorization", "Bearer secret", "Host", "fleet.example"); status != http.StatusOK {
		t.Errorf("with the token, by a name: %d", status)
	}
	for _, path := range []string{"/", "/app/web", "/static/page.js"} {
		res := b.do(t.Context(), http.MethodGet, path, "")
		if res.StatusCode != http.StatusOK || !strings.Contains(res.Header.Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%s: %s %v", path, res.Status, res.Header)
		}
	}
}

// The number of HTTP clients does not change how often a region is asked.
func TestViewersShareOneWatch(t *testing.T) {
	t.Parallel()
	w, b := fleetOfTwo(t, "")
	const viewers = 100
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	var begun, looking sync.WaitGroup
	for range viewers {
		for _, path := range []string{"/api/v1/watch?app=web", "/api/v1/fleet/watch"} {
			begun.Add(1)
			looking.Go(func() {
				body := b.do(ctx, http.MethodGet, path, "").Body
				begun.Done()
				_, _ = io.Copy(io.Discard, body)
			})
		}
	}
	begun.Wait()
	iad := w.regions["iad"]
	eventually(t, "a watch", func() bool { _, watched := iad.looks("web"); return watched > 0 })
	b.lines("/api/v1/watch?app=web", func(line map[string]any) bool { return line["machine"] != nil })
	rounds := 0
	described, _ := iad.looks("web")
	b.lines("/api/v1/fleet/watch", func(line map[string]any) bool {
		if line["fleet"] != nil {
			rounds++
		}
		return rounds == 3
	})
	now, watched := iad.looks("web")
	if watched != 1 || now-described >= viewers {
		t.Errorf("%d viewers cost %d watches, and %d questions in %d rounds", viewers, watched, now-described, rounds)
	}
	leave()
	looking.Wait()
	eventually(t, "the watch has ended", func() bool { _, watched := iad.looks("web"); return watched == 0 })
}

func TestChangesAreTold(t *testing.T) {
	t.Parallel()
	w, b := fleetOfTwo(t, "")
	var seen []string
	first := any(nil)
	see := func(line map[string]any) bool {
		if c, _ := line["change"].(map[string]any); c["what"] == "app" {
			seen = append(seen, fmt.Sprint(c["region"], " ", c["name"], " ", c["text"]))
			first = cmp.Or(first, c["number"])
		}
		return len(seen) == 2
	}
	w.regions["ams"].set("api", 1)
	w.global.report("ams", "api")
	w.regions["iad"].set("web", 0)
	w.global.report("iad", "web")
	b.lines("/api/v1/changes/watch", see)
	slices.Sort(seen)
	if got, want := strings.Join(seen, "; "), "ams api came to; iad web left"; got != want {
		t.Errorf("told %q, want %q", got, want)
	}
	if _, got := b.get(fmt.Sprint("/api/v1/changes?since=", first)); strings.Count(strings.ReplaceAll(got["raw"].(string), `": `, `":`), `"what":"app"`) != 1 {
		t.Errorf("since the first: %s", got["raw"])
	}
}

func TestTheDocumentOfTheAPIIsTheServers(t *testing.T) {
	w := newWorld(t)
	_, r, _ := w.router(t.TempDir())
	_, got := browse(t, r).get("/api/v1/openapi.json")
	const path = "../docs/reference/openapi-router.json"
	if os.Getenv("REWRITE") != "" {
		if err := os.WriteFile(path, []byte(got["raw"].(string)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(path); err != nil || string(want) != got["raw"] {
		t.Errorf("docs/reference/openapi-router.json is not what the server says: run REWRITE=1 go test ./router -run Document (%v)", err)
	}
}
