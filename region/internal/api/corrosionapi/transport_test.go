package corrosionapi_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/firebreak-dev/firebreak/region/internal/api/corrosionapi"
)

// If the server refuses a request before it has read the body, it first reads the rest
// and then responds, without resetting the stream. Otherwise clients that are still
// sending would miss the response.
func TestRefusalsReachThoseWhoStillSend(t *testing.T) {
	s := newServer(t, corrosionapi.Config{})
	c := s.raw()
	c.enc = hpack.NewEncoder(&c.block)
	answered := false
	send := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	// pong returns once the server has received everything that was sent.
	pong := func() {
		t.Helper()
		send(c.frames.WritePing(false, [8]byte{}))
		for {
			switch f, err := c.frames.ReadFrame(); f := f.(type) {
			case nil:
				t.Fatal(err)
			case *http2.HeadersFrame:
				answered = true
			case *http2.RSTStreamFrame:
				t.Fatalf("the stream was reset with %v", f.ErrCode)
			case *http2.PingFrame:
				return
			}
		}
	}
	_, err := io.WriteString(c, http2.ClientPreface)
	send(err, c.frames.WriteSettings(), c.frames.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: c.headers("POST", "/v1/nosuch"), EndHeaders: true}))
	for range 500 { // the refusal arrives within this time
		pong()
	}
	send(c.frames.WriteData(1, true, []byte(`["UPDATE machines SET port = 1"]`)))
	for !answered {
		pong()
	}
}

// Bodies may be compressed with gzip; the limit applies to the uncompressed size. Other
// encodings get status 415 with a hint to gzip.
func TestCompressedBodies(t *testing.T) {
	if testing.Short() {
		t.Skip("unpacks 17 MB, in one request at a time")
	}
	s := newServer(t, corrosionapi.Config{})
	zip := func(text string) string {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		_, err := io.WriteString(w, text)
		if err := errors.Join(err, w.Close()); err != nil {
			t.Fatal(err)
		}
		return b.String()
	}
	for _, c := range []struct {
		coding, body string
		status       int
		want         string
	}{
		{"gzip", zip(`"SELECT 'zipped'"`), 200, "zipped"},
		{"GZIP", zip(`"SELECT 'zipped'"`), 200, "zipped"},
		{"identity", `"SELECT 'plain'"`, 200, "plain"},
		{"gzip", `"SELECT 'plain'"`, 400, "gzip"},
		{"gzip", zip(`"SELECT 'cut'"`)[:20], 400, "EOF"},
		{"gzip", zip(`"` + strings.Repeat(" ", 17<<20) + `"`), 413, "limit"},
		{"br", `"SELECT 'plain'"`, 415, "gzip"},
		{"gzip, gzip", zip(zip(`"SELECT 'twice'"`)), 415, "gzip"},
	} {
		status, text := s.ask("POST", "/v1/queries", c.body, "Content-Encoding", c.coding)
		if status != c.status || !strings.Contains(text, c.want) {
			t.Errorf("%s: %d %s, want %d %s", c.coding, status, text, c.status, c.want)
		}
	}
}

// A transaction of 10,000 statements commits. On a slow machine it may exceed its time
// limit of one second; then nothing is written. More than 100,000 are refused.
func TestTenThousandStatements(t *testing.T) {
	if testing.Short() {
		t.Skip("runs 10,000 statements in one request")
	}
	s := newServer(t, corrosionapi.Config{})
	list := func(n int) string {
		const one = `"INSERT INTO machines (id) VALUES ('one') ON CONFLICT DO UPDATE SET port = coalesce(port, 0) + 1",`
		return "[" + strings.TrimSuffix(strings.Repeat(one, n), ",") + "]"
	}
	status, text := s.ask("POST", "/v1/transactions", list(10_000))
	_, after := s.ask("POST", "/v1/queries", `"SELECT count(*), max(port) FROM machines"`)
	n := strings.Count(text, `"rows_affected":1`)
	kept := status == http.StatusOK && n == 10_000 && strings.Contains(after, "[1,[1,9999]]")
	over := status == http.StatusInternalServerError && n == 0 && strings.Contains(text, "over the limit of 1s") && strings.Contains(after, "[1,[0,null]]")
	if !kept && !over {
		t.Errorf("%d, %d results, then %s: %.200s", status, n, after, text)
	}
	if status, text := s.ask("POST", "/v1/transactions", list(100_001)); status != http.StatusInternalServerError || !strings.Contains(text, "100001 statements are over the limit") {
		t.Errorf("over the limit: %d %.200s", status, text)
	}
	s.write(`["INSERT INTO machines (id) VALUES ('after')"]`)
}

// The node serves other clients while many streams are open that nobody reads, more
// than one connection may have.
func TestManyQuietSubscriptions(t *testing.T) {
	s := newServer(t, corrosionapi.Config{})
	var quiet []*lines
	for i := range sized(600, 100) {
		quiet = append(quiet, s.stream(h2, "POST", "/v1/subscriptions", fmt.Sprintf(`["SELECT id, port FROM machines WHERE app = ?", ["app%d"]]`, i)))
	}
	s.write(`["INSERT INTO machines (id, app, port) VALUES ('m1', 'app7', 80)"]`)
	quiet[7].expect(`{"columns":["id","port"]}`, `{"eoq":{"time":T,"change_id":0}}`, `{"change":["insert",1,["m1",80],1]}`)
	for _, q := range quiet {
		q.res.Body.Close()
	}
	if status, text := s.ask("POST", "/v1/queries", `"SELECT count(*) FROM machines"`); status != http.StatusOK || !strings.Contains(text, "[1,[1]]") {
		t.Errorf("after the flood: %d %s", status, text)
	}
}
