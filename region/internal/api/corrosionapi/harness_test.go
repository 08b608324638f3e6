package corrosionapi_test

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/subscription"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqladvice"
	"github.com/firebreak-dev/firebreak/region/actor"
	"github.com/firebreak-dev/firebreak/region/internal/api/corrosionapi"
)

const schemaSQL = `
CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', port INTEGER, metadata TEXT);
CREATE TABLE "Größe Ü" ("Id" TEXT NOT NULL PRIMARY KEY, v);
CREATE TABLE numbered (id INTEGER NOT NULL PRIMARY KEY, v);
CREATE TABLE types (id TEXT NOT NULL PRIMARY KEY, i INTEGER, r REAL, t TEXT, b BLOB);
`

// server is a store with live queries behind a real listener.
type server struct {
	t     testing.TB
	dir   string
	addr  string
	cfg   corrosionapi.Config
	db    *sqlite.DB
	live  *subscription.Engine
	stop  func()
	waits bool // the store waits for its first peer
	// returned to the handler by the methods of corrosionapi.Node
	health  corrosionapi.Health
	web     httpd.Config // limits of the server
	writers []record.Incarnation
}

func newServer(t testing.TB, cfg corrosionapi.Config) *server {
	s := &server{t: t, dir: t.TempDir(), cfg: cfg, addr: loopback.Host() + ":0"}
	s.start()
	t.Cleanup(func() { s.stop() })
	return s
}

func (s *server) start() {
	s.t.Helper()
	tables, err := sqlfile.ParseSQL(schemaSQL)
	if err == nil {
		s.db, err = sqlite.Open(s.t.Context(), sqlite.Config{
			Path: filepath.Join(s.dir, "node.db"), Fleet: "f", Cluster: "region/r", Node: "w1", Tables: tables, Durability: sqlite.OS,
			Peers: s.waits, Review: sqladvice.Review,
		})
	}
	if err != nil {
		s.t.Fatal(err)
	}
	engine, err := subscription.New(subscription.Config{DB: s.db, Path: filepath.Join(s.dir, "watches")})
	if err != nil {
		s.t.Fatal(err)
	}
	s.live = engine
	cfg := s.cfg
	cfg.DB, cfg.Live, cfg.Node = s.db, engine, s
	cfg.Dir = cmp.Or(cfg.Dir, s.dir)
	web := s.web
	web.Name, web.Listen, web.Handler = "HTTP", s.addr, corrosionapi.New(cfg)
	lis, err := httpd.New(web)
	if err != nil {
		s.t.Fatal(err)
	}
	s.addr = lis.Addr()
	until, stopWeb := context.WithCancel(context.Background())
	below, stopBelow := context.WithCancel(context.Background())
	webDone, belowDone := make(chan error, 1), make(chan error, 1)
	go func() { webDone <- lis.Run(until) }()
	go func() { belowDone <- engine.Run(below) }()
	s.stop = func() {
		h2.CloseIdleConnections() // or the server waits a second for the client to close them
		stopWeb()
		err := <-webDone
		h1.CloseIdleConnections() // the next server may listen on the same address
		h2.CloseIdleConnections()
		stopBelow()
		if err := errors.Join(err, <-belowDone, s.db.Close()); err != nil {
			s.t.Error(err)
		}
		s.stop = func() {}
	}
}

// Incarnation implements corrosionapi.Node.
func (s *server) Incarnation(_ context.Context, id actor.ID) (record.Incarnation, error) {
	for _, w := range append(s.writers, s.db.Incarnation()) {
		if actor.Of(w) == id {
			return w, nil
		}
	}
	return record.Incarnation{}, &actor.UnknownError{Actor: id}
}

// WaitPosition implements corrosionapi.Node.
func (s *server) WaitPosition(ctx context.Context, p record.Position) error {
	if p.Incarnation == s.db.Incarnation() {
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

// Health implements corrosionapi.Node.
func (s *server) Health(context.Context) (corrosionapi.Health, error) { return s.health, nil }

var (
	h1 = &http.Client{Transport: &http.Transport{Protocols: protocols(false)}}
	h2 = &http.Client{Transport: &http.Transport{Protocols: protocols(true)}}
)

// sized returns the size of an input: full, or short under -short.
func sized(full, short int) int {
	if testing.Short() {
		return short
	}
	return full
}

// narrow dials connections that are full after some 100 KB, instead of several MB.
var narrow = net.Dialer{Control: smallBuffers}

// smallBuffers limits the buffers of a socket. Small segments keep the kernel from
// giving the other end a large one.
func smallBuffers(_, _ string, c syscall.RawConn) error {
	var set error
	err := c.Control(func(fd uintptr) {
		set = errors.Join(
			syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 16<<10),
			syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_SNDBUF, 16<<10),
			syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1024))
	})
	return errors.Join(err, set)
}

func protocols(http2 bool) *http.Protocols {
	p := new(http.Protocols)
	p.SetHTTP1(!http2)
	p.SetUnencryptedHTTP2(http2)
	return p
}

// request sends a request; an empty body sends none.
func (s *server) request(c *http.Client, method, path, body string, header ...string) *http.Response {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	s.t.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, method, "http://"+s.addr+path, bytes.NewBufferString(body))
	if err != nil {
		s.t.Fatal(err)
	}
	if method == http.MethodPost {
		req.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	res, err := c.Do(req)
	if err != nil {
		s.t.Fatalf("%s %s: %v", method, path, err)
	}
	s.t.Cleanup(func() { res.Body.Close() })
	return res
}

var (
	times  = regexp.MustCompile(`"time":[0-9.e+-]+`)
	actors = regexp.MustCompile(`"actor_id":"[0-9a-f]{32}"`)
)

// ask returns status and body, with times and actor ids replaced. It repeats a
// transaction that was rolled back because it took too long on a busy machine.
func (s *server) ask(method, path, body string, header ...string) (status int, answer string) {
	s.t.Helper()
	for range 5 {
		res := s.request(h2, method, path, body, header...)
		text, err := io.ReadAll(res.Body)
		if err != nil {
			s.t.Fatal(err)
		}
		status, answer = res.StatusCode, blot(string(text))
		if path != "/v1/transactions" || !strings.Contains(answer, "over the limit of 1s") {
			break
		}
	}
	return status, answer
}

func blot(s string) string {
	return actors.ReplaceAllString(times.ReplaceAllString(s, `"time":T`), `"actor_id":A`)
}

// write runs a transaction that must succeed.
func (s *server) write(body string) {
	s.t.Helper()
	if status, text := s.ask("POST", "/v1/transactions", body); status != http.StatusOK {
		s.t.Fatalf("%s: %d %s", body, status, text)
	}
}

// lines reads a stream line by line.
type lines struct {
	t   testing.TB
	res *http.Response
	r   *bufio.Reader
}

func (s *server) stream(c *http.Client, method, path, body string) *lines {
	s.t.Helper()
	res := s.request(c, method, path, body)
	if res.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(res.Body)
		s.t.Fatalf("%s %s: %d %s", method, path, res.StatusCode, text)
	}
	return &lines{s.t, res, bufio.NewReader(res.Body)}
}

// next returns the next line including its newline.
func (l *lines) next() string {
	l.t.Helper()
	line, err := l.r.ReadString('\n')
	if err != nil {
		l.t.Fatalf("after %q: %v", line, err)
	}
	return blot(strings.TrimSuffix(line, "\n"))
}

func (l *lines) expect(want ...string) {
	l.t.Helper()
	for _, w := range want {
		if got := l.next(); got != w {
			l.t.Fatalf("line %s\nwant %s", got, w)
		}
	}
}
