package region_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers/gorillamux"
)

// checked sends requests and validates request and response against the OpenAPI
// document that the node serves.
type checked struct {
	t    *testing.T
	base string
	doc  *openapi3.T
}

func (n *node) openAPI() *checked {
	n.t.Helper()
	res, err := http.Get("http://" + n.addr.HTTP + "/api/v1/openapi.json")
	if err != nil {
		n.t.Fatal(err)
	}
	defer res.Body.Close()
	raw, err := io.ReadAll(res.Body)
	if err != nil {
		n.t.Fatal(err)
	}
	doc, err := openapi3.NewLoader().LoadFromData(raw)
	if err == nil {
		err = doc.Validate(context.Background())
	}
	if err != nil {
		n.t.Fatalf("the OpenAPI document is none: %v", err)
	}
	if want, err := os.ReadFile("../docs/reference/openapi.json"); err != nil || !bytes.Equal(raw, want) {
		if os.Getenv("REWRITE") == "" {
			n.t.Error("docs/reference/openapi.json is not what the server says: run REWRITE=1 go test ./region -run JSON")
		} else if err := os.WriteFile("../docs/reference/openapi.json", raw, 0o644); err != nil {
			n.t.Fatal(err)
		}
	}
	return &checked{n.t, "http://" + n.addr.HTTP, doc}
}

// Clients on other hosts authenticate the node by its certificate, and the node
// authenticates them by their token.
func TestHTTPOverTLS(t *testing.T) {
	c := newCluster(t)
	cfg := c.config("w1")
	cfg.HTTPS, cfg.HTTPToken = true, "secret"
	n := c.startWith("w1", cfg)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(c.ca.CertPEM())
	ask := func(roots *x509.CertPool, token string) (*http.Response, error) {
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}}
		defer client.CloseIdleConnections()
		req, err := http.NewRequest(http.MethodPost, "https://"+n.addr.HTTP+"/v1/queries", strings.NewReader(`"SELECT 1"`))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Authorization", "Bearer "+token)
		res, err := client.Do(req)
		if err == nil {
			res.Body.Close()
		}
		return res, err
	}
	if res, err := ask(roots, "secret"); err != nil || res.StatusCode != http.StatusOK || res.ProtoMajor != 2 {
		t.Errorf("%v, %v; want 200 over HTTP/2", res, err)
	}
	if res, err := ask(roots, "guess"); err != nil || res.StatusCode != http.StatusUnauthorized {
		t.Errorf("%v, %v; want 401 for another token", res, err)
	}
	if res, err := http.Get("http://" + n.addr.HTTP + "/v1/health"); err == nil {
		res.Body.Close()
		if res.StatusCode == http.StatusOK {
			t.Error("answered without TLS")
		}
	}
	if _, err := ask(x509.NewCertPool(), "secret"); err == nil {
		t.Error("a client that does not know the authority takes the node for its own")
	}
}

// A web page may point its own host name to this address (DNS rebinding) and could then
// write to the region.
func TestPagesOfOtherSitesCannotWrite(t *testing.T) {
	n := newCluster(t).start("w1")
	for _, path := range []string{"/v1/transactions", "/api/v1/execute", "/"} {
		req, err := http.NewRequest(http.MethodPost, "http://"+n.addr.HTTP+path, strings.NewReader(`["DELETE FROM t"]`))
		if err != nil {
			t.Fatal(err)
		}
		req.Host = "site.example"
		req.Header.Set("Content-Type", "application/json")
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		if res.Body.Close(); res.StatusCode != http.StatusMisdirectedRequest {
			t.Errorf("%s: %s", path, res.Status)
		}
	}
}

// call returns the status and the decoded response.
func (c *checked) call(method, path, body string) (int, map[string]any) {
	c.t.Helper()
	req, err := http.NewRequest(method, c.base+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	if method == http.MethodPost {
		req.Header.Set("Content-Type", "application/json")
	}
	router, err := gorillamux.NewRouter(c.doc)
	if err != nil {
		c.t.Fatal(err)
	}
	route, params, err := router.FindRoute(req)
	if err != nil {
		c.t.Fatalf("%s %s is not in the document: %v", method, path, err)
	}
	in := &openapi3filter.RequestValidationInput{Request: req, PathParams: params, Route: route,
		Options: &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc}}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		c.t.Fatal(err)
	}
	defer res.Body.Close()
	raw, err := io.ReadAll(res.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	out := &openapi3filter.ResponseValidationInput{RequestValidationInput: in, Status: res.StatusCode, Header: res.Header}
	out.SetBodyBytes(raw)
	if strings.HasPrefix(res.Header.Get("Content-Type"), "application/json") {
		if err := openapi3filter.ValidateResponse(c.t.Context(), out); err != nil {
			c.t.Errorf("%s %s: the answer is not what the document says: %v\n%s", method, path, err, raw)
		}
	}
	var got map[string]any
	line, _, _ := strings.Cut(string(raw), "\n")
	if err := json.Unmarshal([]byte(line), &got); err != nil {
		c.t.Fatalf("%s %s: %d %s", method, path, res.StatusCode, raw)
	}
	got["raw"] = string(raw)
	return res.StatusCode, got
}

func (c *checked) ok(method, path, body string) map[string]any {
	c.t.Helper()
	status, got := c.call(method, path, body)
	if status != http.StatusOK {
		c.t.Fatalf("%s %s: %d %v", method, path, status, got["raw"])
	}
	return got
}

const web1 = `{"machines": [{"id": "m1", "app": "web", "state": "MACHINE_STATE_STARTED", "addresses": ["10.0.0.1"]}]}`

// Clients can tell an app without machines from one whose machines all fail their
// checks, so that scripts do not remove its last backends.
func TestWhereTellsNoneFromNoneReady(t *testing.T) {
	c := newCluster(t, "w1")
	a := c.nodes["w1"].openAPI()
	where := func(when, want string) {
		t.Helper()
		got := a.ok("GET", "/api/v1/where/web", "")
		ids := ""
		for _, m := range got["machines"].([]any) {
			ids += m.(map[string]any)["id"].(string) + " "
		}
		if ids += fmt.Sprint(got["idle"]); ids != want {
			t.Errorf("%s: %s, want %s: %v", when, ids, want, got["raw"])
		}
	}
	where("no machine", "0")
	a.ok("POST", "/api/v1/publish", `{"machines": [{"id": "m1", "app": "web", "state": "starting", "addresses": ["10.0.0.1"]}]}`)
	where("one that starts", "1")
	a.ok("POST", "/api/v1/publish", `{"machines": [{"id": "m2", "app": "web", "state": "started", "addresses": ["10.0.0.2"], "health": "failing"}]}`)
	where("its checks fail, and there is no better one", "m2 1")
	a.ok("POST", "/api/v1/publish", `{"machines": [{"id": "m1", "app": "web", "state": "started", "addresses": ["10.0.0.1"]}]}`)
	where("there is a better one", "m1 1")
}

func TestJSONAPI(t *testing.T) {
	c := newCluster(t, "w1", "w2")
	a, b := c.nodes["w1"].openAPI(), c.nodes["w2"].openAPI()
	point := a.ok("POST", "/api/v1/publish", web1)["written"].(map[string]any)["points"].([]any)
	raw, _ := json.Marshal(map[string]any{"points": point, "timeout_ms": "60000"})
	if got := b.ok("POST", "/api/v1/wait", string(raw)); got["reached"] != true {
		t.Errorf("wait: %v", got["raw"])
	}
	for _, path := range []string{"/api/v1/machines?app=web", "/api/v1/machines?worker=w1&ended=true", "/api/v1/where/web"} {
		if got := b.ok("GET", path, ""); len(got["machines"].([]any)) != 1 {
			t.Errorf("%s: %v", path, got["raw"])
		}
	}
	if got := b.ok("GET", "/api/v1/machines/m1", ""); len(got["claims"].([]any)) != 1 {
		t.Errorf("claims: %v", got["raw"])
	}
	for path, want := range map[string]int{"/": http.StatusOK, "/metrics": http.StatusNotFound} {
		res, err := http.Get(a.base + path)
		if err != nil {
			t.Fatal(err)
		}
		page, _ := io.ReadAll(res.Body)
		if res.Body.Close(); res.StatusCode != want || !strings.Contains(string(page), `href="/api/v1/openapi.json"`) {
			t.Errorf("%s: %s\n%s", path, res.Status, page)
		}
	}
	if got := a.ok("GET", "/api/v1/status", ""); got["node"] != "w1" || got["region"] != "iad" {
		t.Errorf("status: %v", got["raw"])
	}
	a.ok("POST", "/api/v1/health", `{"health": [{"id": "m1", "status": "HEALTH_STATUS_PASSING"}]}`)
	a.ok("POST", "/api/v1/worker", `{"addresses": ["10.0.0.9"]}`)
	if got := b.ok("POST", "/api/v1/query", `{"sql": "SELECT id, epoch FROM fleet_machines WHERE app = ?", "args": ["web"]}`)["raw"]; !strings.Contains(got.(string), `{"row":["m1",1]}`) {
		t.Errorf("query: %v", got)
	}
	if got := b.ok("POST", "/api/v1/query", `{"sql": "SELECT count(*), typeof(?2) FROM json_each(?1)", "args": [[22, 80, 53], {"blob": "16"}]}`)["raw"]; !strings.Contains(got.(string), `{"row":[3,"blob"]}`) {
		t.Errorf("a list as parameter: %v", got)
	}
	a.ok("POST", "/api/v1/exec", `{"statements": [{"sql": "CREATE TABLE note (k TEXT PRIMARY KEY, n INTEGER)"}], "local_tables": true}`)
	if got := a.ok("POST", "/api/v1/exec", `{"statements": [{"sql": "INSERT INTO note VALUES (?, ?) RETURNING n", "args": ["x", 9007199254740993]}]}`)["raw"]; !strings.Contains(got.(string), `"rows":[[9007199254740993]]`) {
		t.Errorf("exec: %v", got)
	}
	a.ok("POST", "/api/v1/reconcile?allow_shrink=true", "\ufeff"+`{"machines": []}`) // curl --data-binary @FILE sends a byte order mark if the file has one
	res, err := http.Post(a.base+"/v1/queries", "application/json", strings.NewReader("\ufeff\"SELECT 1\""))
	if err != nil {
		t.Fatal(err)
	}
	if res.Body.Close(); res.StatusCode != http.StatusOK {
		t.Errorf("a file that Windows saved, under /v1: %s", res.Status)
	}
	if got := a.ok("POST", "/api/v1/withdraw", `{"ids": ["nosuch"]}`); len(got["unknown"].([]any)) != 1 {
		t.Errorf("withdraw: %v", got["raw"])
	}
}

// A list is split into pages only if the request has a limit.
func TestMachinesAreListedInPages(t *testing.T) {
	t.Parallel()
	n := newCluster(t, "w1").nodes["w1"]
	a := n.openAPI()
	a.ok("POST", "/api/v1/publish", `{"machines": [{"id": "a", "app": "web", "state": "started"}, {"id": "b/c", "app": "web", "state": "starting"},
		{"id": "d", "app": "other", "state": "started"}, {"id": "e", "app": "web", "state": "stopping"}, {"id": "f", "app": "web", "state": "started"}]}`)
	a.ok("POST", "/api/v1/withdraw", `{"ids": ["f"]}`)
	pages := func(query string) (out []string) {
		for after := ""; ; {
			got := a.ok("GET", "/api/v1/machines?"+query+"&after="+url.QueryEscape(after), "")
			page := ""
			for _, m := range got["machines"].([]any) {
				page += m.(map[string]any)["id"].(string) + " "
			}
			out = append(out, page)
			if after = got["after"].(string); after == "" {
				return out
			}
		}
	}
	for query, want := range map[string][]string{
		"limit=2": {"a b/c ", "d e "}, "limit=3&app=web": {"a b/c e "}, "limit=1&app=web": {"a ", "b/c ", "e "}, "app=web": {"a b/c e "}, "limit=9&app=none": {""},
	} {
		if got := pages(query); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
}

func TestJSONAPIRefuses(t *testing.T) {
	c := newCluster(t, "w1")
	a := c.nodes["w1"].openAPI()
	for _, r := range []struct {
		method, path, body string
		status             int
	}{
		{"POST", "/api/v1/publish", `{"machines": [{"id": ""}]}`, 400},
		{"POST", "/api/v1/publish", `{"machines": 5}`, 400},
		{"POST", "/api/v1/publish", `nonsense`, 400},
		{"POST", "/api/v1/publish", `{"nosuch": 1}`, 400},
		{"POST", "/api/v1/query", `{"sql": "DELETE FROM fleet_machines"}`, 400},
		{"POST", "/api/v1/query", `{"sql": 1}`, 400},
		{"POST", "/api/v1/exec", `{"statements": [{"sql": "UPDATE fleet_machines SET app = 'x'"}]}`, 400},
		{"POST", "/api/v1/exec", `{"statements": [{"sql": "COMMIT"}]}`, 400},
		{"POST", "/api/v1/exec", `{"statements": []}`, 400},
		{"POST", "/api/v1/exec", `{"sql": "SELECT 1"}`, 400},
		{"POST", "/api/v1/exec", `[]`, 400},
		{"POST", "/api/v1/query", `{"sql": "SELECT ?", "args": ["\ud800"]}`, 400},
		{"GET", "/api/v1/machines?ended=perhaps", "", 400},
		{"GET", "/api/v1/machines?limit=0", "", 400},
		{"GET", "/api/v1/machines?after=nowhere", "", 400},
		{"POST", "/api/v1/query", `{"sql": "SELECT \"ap\" FROM fleet_machines"}`, 400},
		{"POST", "/api/v1/query", `{"sql": "SELECT id FROM fleet_current WHERE epoch > date('now')"}`, 400},
		{"GET", "/api/v1/watch?sql=SELECT+id+FROM+fleet_machines+WHERE+app+%3D+%22web%22", "", 400},
		{"GET", "/api/v1/watch", "", 400},
		{"GET", "/api/v1/watch?sql=SELECT+random()+FROM+fleet_machines", "", 400},
		{"GET", "/api/v1/watch?sql=SELECT+1&from=x", "", 400},
		{"GET", "/api/v1/watch?sql=x&from=00000000-0000-4000-8000-000000000000:3", "", 404},
		{"GET", "/api/v1/watch?sql=x&from=:3", "", 400},
		{"GET", "/api/v1/watch?sql=x&from=y:3", "", 400},
		{"GET", "/api/v1/watch?sql=x&args={}", "", 400},
		{"GET", "/api/v1/watch?sql=SELECT+id+FROM+fleet_machines+WHERE+app+%3D+%3F", "", 400},
		{"GET", "/api/v1/watch?sql=x&table=y", "", 400},
		{"GET", "/api/v1/watch?table=nosuch", "", 400},
		{"GET", "/api/v1/watch?app=no/app", "", 400},
		{"GET", "/api/v1/watch?app=web&from=*", "", 400},
		{"POST", "/api/v1/query", `{"sql": "SELECT 1", "arg": [1]}`, 400},
		{"POST", "/api/v1/query", `{"sql": "SELECT 1"} {"sql": "SELECT 2"}`, 400},
		{"POST", "/api/v1/query", `{"sql": "SELECT ?", "args": {"a": 1}}`, 400},
		{"POST", "/api/v1/query", `{}`, 400},
		{"POST", "/api/v1/query", `null`, 400},
		{"POST", "/api/v1/exec", `{"statements": [{"sql": "DELETE FROM nosuch"}], "local": true}`, 400},
		{"GET", "/api/v1/machines?app=no/app", "", 400},
		{"GET", "/api/v1/where/no%2Fapp", "", 400},
		{"POST", "/api/v1/wait", `{"points": [{"writer": {"node": "w1"}}]}`, 400},
	} {
		status, got := a.call(r.method, r.path, r.body)
		if status != r.status || got["error"] == nil {
			t.Errorf("%s %s %s: %d %v, want %d", r.method, r.path, r.body, status, got["raw"], r.status)
		}
	}
	res, err := http.Post(a.base+"/api/v1/query", "application/json", nil)
	if err != nil || res.StatusCode != http.StatusBadRequest {
		t.Errorf("no body: %v %v", res, err)
	}
	res, err = http.Get(a.base + "/api/v1/query")
	if err != nil || res.StatusCode != http.StatusMethodNotAllowed || res.Header.Get("Allow") != "POST" {
		t.Errorf("another method: %v %v", res, err)
	}
	res, err = http.Post(a.base+"/api/v1/publish", "text/plain", strings.NewReader(web1))
	if err != nil || res.StatusCode != http.StatusUnsupportedMediaType {
		t.Errorf("a form of some page: %v %v", res.Status, err)
	}
}

// events reads server-sent events.
type events struct {
	t *testing.T
	r *bufio.Reader
}

func (n *node) events(ctx context.Context, path, last string) *events {
	n.t.Helper()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.addr.HTTP+path, nil)
	if err != nil {
		n.t.Fatal(err)
	}
	req.Header.Set("Accept", "text/event-stream")
	if last != "" {
		req.Header.Set("Last-Event-ID", last)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil || res.StatusCode != http.StatusOK {
		n.t.Fatalf("%s: %v %v", path, res, err)
	}
	n.t.Cleanup(func() { res.Body.Close() })
	return &events{n.t, bufio.NewReader(res.Body)}
}

// until returns the id and the data of the next event with this name.
func (e *events) until(name string) (id, data string) {
	e.t.Helper()
	event := ""
	for {
		line, err := e.r.ReadString('\n')
		if err != nil {
			e.t.Fatalf("waiting for %s: %v", name, err)
		}
		switch line = strings.TrimSuffix(line, "\n"); {
		case strings.HasPrefix(line, "id: "):
			id = line[4:]
		case strings.HasPrefix(line, "event: "):
			event = line[7:]
		case strings.HasPrefix(line, "data: "):
			data = line[6:]
		case line == "":
			if event == name {
				return id, data
			}
			id, data, event = "", "", ""
		}
	}
}

// A browser reconnects by itself with the id of the last event. It gets the changes
// since then, even if it left before the first change. If the watch no longer exists,
// or belongs to another query, it gets a resync event and all rows: with any status
// other than 200 it would give up for good.
func TestBrowsersThatComeBackLate(t *testing.T) {
	c := newCluster(t, "w1")
	a := c.nodes["w1"]
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	api := a.openAPI()
	api.ok("POST", "/api/v1/publish", web1)
	const sql = "/api/v1/watch?sql=SELECT+id+FROM+fleet_machines"
	late := a.events(ctx, sql, "00000000-0000-4000-8000-000000000000:7")
	if _, data := late.until("resync"); !strings.Contains(data, "no such watch") {
		t.Errorf("resync: %s", data)
	}
	if _, data := late.until("row"); data != `{"row":[1,["m1"]]}` {
		t.Errorf("row: %s", data)
	}
	id, _ := late.until("synced")
	uuid, _, _ := strings.Cut(id, ":")
	gone, err := http.NewRequestWithContext(ctx, http.MethodGet, api.base+"/api/v1/watch?sql=SELECT+*+FROM+dropped", nil)
	if err != nil {
		t.Fatal(err)
	}
	gone.Header.Set("Accept", "text/event-stream")
	gone.Header.Set("Last-Event-ID", "00000000-0000-4000-8000-000000000000:7")
	if res, err := http.DefaultClient.Do(gone); err != nil || res.StatusCode != http.StatusBadRequest {
		t.Errorf("of a table that is gone since: %v %v", res, err)
	}
	if _, data := a.events(ctx, sql, uuid+":99").until("resync"); !strings.Contains(data, "99") {
		t.Errorf("of a change that never was: %s", data)
	}
	api.ok("POST", "/api/v1/publish", strings.ReplaceAll(web1, "m1", "m2"))
	id, _ = late.until("insert")
	if status, got := api.call("GET", "/api/v1/watch?sql=SELECT+app+FROM+fleet_machines&from="+id, ""); status != http.StatusBadRequest {
		t.Errorf("from the watch of another query: %d %v", status, got["raw"])
	}
	a.stop()
	a = c.start("w1")
	// A client that left before the first change gets that change, and not the rows
	// that it has.
	if next, data := a.events(ctx, sql, uuid+":0").until("insert"); next != uuid+":1" || data != `{"insert":[2,["m2"]]}` {
		t.Errorf("after no change: %s %s", next, data)
	}
	again := a.events(ctx, sql, id)
	a.openAPI().ok("POST", "/api/v1/publish", strings.ReplaceAll(web1, "m1", "m3"))
	if next, data := again.until("insert"); next != uuid+":2" || data != `{"insert":[3,["m3"]]}` {
		t.Errorf("after a restart: %s %s", next, data)
	}
}

func TestJSONWatchesGoOn(t *testing.T) {
	c := newCluster(t, "w1", "w2")
	a, b := c.nodes["w1"], c.nodes["w2"]
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	const sql = "/api/v1/watch?sql=SELECT+id,+app+FROM+fleet_machines+WHERE+app+%3D+%3F&args=%5B%22web%22%5D"
	api := a.openAPI()
	first, apps, rows := b.events(ctx, sql, ""), b.events(ctx, "/api/v1/watch?app=web", ""), b.events(ctx, "/api/v1/watch?table=fleet_machines", "")
	first.until("synced")
	apps.until("synced")
	rows.until("synced")
	api.ok("POST", "/api/v1/publish", web1)
	id, data := first.until("insert")
	if data != `{"insert":[1,["m1","web"]]}` {
		t.Errorf("insert: %s", data)
	}
	at, data := apps.until("machine")
	if !strings.Contains(data, `"id":"m1"`) && !strings.Contains(data, `"id": "m1"`) {
		t.Errorf("machine: %s", data)
	}
	if _, data := rows.until("row"); !strings.Contains(data, `"app":"web"`) {
		t.Errorf("row: %s", data)
	}
	for i := range 3 {
		api.ok("POST", "/api/v1/publish", fmt.Sprintf(`{"machines": [{"id": "x%d", "app": "web", "state": "MACHINE_STATE_STARTED"}]}`, i))
		first.until("insert")
	}
	again := b.events(ctx, sql, id)
	if _, data := again.until("insert"); data != `{"insert":[2,["x0","web"]]}` {
		t.Errorf("after the last event: %s", data)
	}
	if at != "" {
		if _, data := b.events(ctx, "/api/v1/watch?app=web", at).until("machine"); !strings.Contains(data, `x`) {
			t.Errorf("after the last event of an app: %s", data)
		}
	}
}
