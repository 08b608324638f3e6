package corrosionapi_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/region/internal/api/corrosionapi"
)

func quoted(sql string) string {
	b, _ := json.Marshal(sql)
	return string(b)
}

// answers checks the status of a request, and a part of its body.
func (s *server) answers(path, body string, status int, part string) {
	s.t.Helper()
	if got, text := s.ask("POST", path, body); got != status || !strings.Contains(text, part) {
		s.t.Errorf("%s %s: %d %.300s\nwant %d %s", path, body, got, text, status, part)
	}
}

func TestFunctionsOfCorrosionWorkInAllStatements(t *testing.T) {
	s := newServer(t, corrosionapi.Config{})
	s.write(`["INSERT INTO machines (id, port, metadata) SELECT 'm' || value, value, json_object('n', value, 'z', 1) FROM generate_series(1, 3)"]`)
	s.answers("/v1/transactions", `[["UPDATE machines SET app = 'web' WHERE corro_json_contains(?, metadata)", ["{\"n\": 2}"]]]`, 200, `"rows_affected":1`)
	s.answers("/v1/queries", `{"query": "SELECT sum(value) FROM generate_series(1, ?)", "params": [4], "named_params": { }}`, 200, `[1,[10]]`)
	s.answers("/v1/queries", `{"query": "SELECT soundex(:a)", "params": [], "named_params": {":a": "Robert"}}`, 200, `["R163"]`)
	s.answers("/v1/queries", `{"query": "SELECT ?", "params": [1], "named_params": {":a": 1}}`, 422, "cannot be combined")

	matches := s.stream(h2, "POST", "/v1/subscriptions?skip_rows=true", quoted(`SELECT id FROM machines WHERE corro_json_contains('{"n": 9}', metadata)`))
	series := s.stream(h2, "POST", "/v1/subscriptions?skip_rows=true", quoted(`SELECT id, value FROM generate_series(9, port), machines`))
	plain := s.stream(h2, "POST", "/v1/subscriptions?skip_rows=true", quoted(`SELECT id FROM machines, generate_series WHERE start = 9 AND stop = port`))
	s.write(`["INSERT INTO machines (id) VALUES ('null')", "UPDATE machines SET port = 9, metadata = json_object('n', 9) WHERE id = 'm1'"]`)
	matches.expect(`{"change":["insert",1,["m1"],1]}`)
	series.expect(`{"change":["insert",1,["m1",9],1]}`)
	plain.expect(`{"change":["insert",1,["m1"],1]}`)
}

func TestAnEndlessSeriesEndsAtTheLimit(t *testing.T) {
	s := newServer(t, corrosionapi.Config{})
	const endless = "generate_series(1, 9223372036854775807)"
	s.answers("/v1/queries?timeout=0.05", quoted("SELECT count(*) FROM "+endless), 200, "interrupted")
	s.answers("/v1/transactions?timeout=0.05", "["+quoted("INSERT INTO machines (id) SELECT value FROM "+endless+" WHERE value < 0")+"]", 500, "over the limit")
	s.answers("/v1/queries", quoted("SELECT value FROM "+endless+" LIMIT 2"), 200, `{"row":[2,[2]]}`+"\n"+`{"eoq"`)
}

// Each refused statement is followed by the remedy that its error names.
func TestWhatOnlyCorrosionDoesIsRefusedWithARemedy(t *testing.T) {
	s := newServer(t, corrosionapi.Config{})
	s.answers("/v1/queries", `"SELECT m.ROWID FROM machines m"`, 400, "use its primary key")
	s.answers("/v1/transactions", `["INSERT INTO machines (rowid, id) VALUES (1, 'a')"]`, 500, "use its primary key")
	s.answers("/v1/queries", `"SELECT id FROM machines"`, 200, "eoq")

	s.answers("/v1/transactions", `["INSERT INTO numbered (v) VALUES ('a')"]`, 500, "give it in the INSERT, for example abs(random())")
	s.write(`["INSERT INTO numbered VALUES (abs(random()), 'a')"]`)

	s.answers("/v1/subscriptions", `"SELECT id FROM machines WHERE port > unixepoch()"`, 400, "unixepoch(), cannot be watched; pass the time as a parameter")
	s.stream(h2, "POST", "/v1/subscriptions", `["SELECT id FROM machines WHERE port > ?", [1800000000]]`).expect(`{"columns":["id"]}`)

	s.answers("/v1/transactions", `["CREATE TABLE l (v CHECK (corro_json_contains('{}', v)))"]`, 500, "call it in your queries")
	s.write(`["CREATE TABLE l AS SELECT corro_json_contains('{}', '{}')"]`)
}

func TestATransactionDoesNotOutlastItsClient(t *testing.T) {
	s := newServer(t, corrosionapi.Config{})
	s.stop()
	s.dir, s.waits = t.TempDir(), true
	s.start()
	const insert = `["INSERT INTO machines (id) VALUES ('late')"]`
	s.answers("/v1/transactions?timeout=0.05", insert, 503, "until it has recovered its own rows from a peer")

	ctx, leave := context.WithCancel(t.Context())
	body, send := io.Pipe()
	req := httptest.NewRequestWithContext(ctx, http.MethodPost, "/v1/transactions?timeout=3600", body)
	req.Header.Set("Content-Type", "application/json")
	done := make(chan struct{})
	go func() {
		defer close(done)
		corrosionapi.New(corrosionapi.Config{DB: s.db}).ServeHTTP(httptest.NewRecorder(), req)
	}()
	_, _ = io.WriteString(send, insert)
	send.Close()
	leave()
	if err := s.db.Begin(t.Context(), record.Position{}); err != nil {
		t.Fatal(err)
	}
	<-done
	s.answers("/v1/queries", `"SELECT count(*) FROM machines"`, 200, `[1,[0]]`)
	s.write(insert)
}
