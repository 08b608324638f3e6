//go:build integration

package corrosionapi_test

import (
	"bufio"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/region/actor"
	"github.com/firebreak-dev/firebreak/region/internal/api/corrosionapi"
)

// buildClient compiles a program around the published Rust client for Corrosion. The
// user's cache keeps the result, under a hash of its source.
func buildClient(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("builds a Rust program of 200 crates; -short leaves it out")
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		need.Missing(t, "a cache directory to build in: %v", err)
	}
	hash := sha256.New()
	for _, name := range []string{"Cargo.toml", "src/main.rs"} {
		text, err := os.ReadFile(filepath.Join("testdata/corro-client", name))
		if err != nil {
			t.Fatal(err)
		}
		hash.Write(text)
	}
	target := filepath.Join(cache, "firebreak", "corro-client")
	program := filepath.Join(target, fmt.Sprintf("drive-%.8x", hash.Sum(nil)))
	if _, err := os.Stat(program); err == nil {
		return program
	}
	// make deps installs a Rust of its own only if the system has none, or an old one.
	installed, err := filepath.Abs("../../../../.tools/rust/bin")
	if err != nil {
		t.Fatal(err)
	}
	cargo := filepath.Join(installed, "cargo")
	if _, err := os.Stat(cargo); err != nil {
		cargo = need.Program(t, "cargo")
	}
	src := t.TempDir() // cargo writes its lock file next to the manifest
	if err := os.CopyFS(src, os.DirFS("testdata/corro-client")); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(cargo, "build", "--quiet")
	cmd.Dir, cmd.Env = src, append(os.Environ(), "CARGO_TARGET_DIR="+target, "PATH="+installed+":"+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil {
		if strings.Contains(string(out), "failed to download") || strings.Contains(string(out), "Could not resolve host") {
			need.Missing(t, "access to the registry of Rust crates: %s", out)
		}
		t.Fatalf("cargo build: %v\n%s", err, out)
	}
	if err := os.Link(filepath.Join(target, "debug", "drive"), program); err != nil && !errors.Is(err, os.ErrExist) {
		t.Fatal(err)
	}
	return program
}

// driver is the running program.
type driver struct {
	t   *testing.T
	cmd *exec.Cmd
	in  io.Writer
	out chan string
}

func (s *server) drive(t *testing.T, program, addr string) *driver {
	t.Helper()
	d := &driver{t: t, cmd: exec.Command(program, addr), out: make(chan string, 100_000)}
	in, err := d.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := d.cmd.StdoutPipe()
	if err == nil {
		err = d.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	d.in = in
	go func() {
		defer close(d.out)
		lines := bufio.NewScanner(out)
		lines.Buffer(nil, 64<<20)
		for lines.Scan() {
			d.out <- times.ReplaceAllString(lines.Text(), `"time":T`)
		}
	}()
	t.Cleanup(func() {
		_ = d.cmd.Process.Kill()
		_ = d.cmd.Wait()
	})
	return d
}

// do sends a command. The program prints the answer between the lines of streams.
func (d *driver) do(command string) {
	d.t.Helper()
	if _, err := io.WriteString(d.in, command+"\n"); err != nil {
		d.t.Fatal(err)
	}
}

func (d *driver) next() string {
	d.t.Helper()
	select {
	case line, ok := <-d.out:
		if !ok {
			d.t.Fatal("the client's program ended")
		}
		return line
	case <-time.After(time.Minute):
		d.t.Fatal("nothing came for a minute")
	}
	return ""
}

func (d *driver) expect(want ...string) {
	d.t.Helper()
	for _, w := range want {
		if got := d.next(); got != w {
			d.t.Fatalf("the client says %s\nwant             %s", got, w)
		}
	}
}

// proxy forwards connections, and can cut all of them.
type proxy struct {
	lis net.Listener
	mu  sync.Mutex
	now []net.Conn
}

func newProxy(t *testing.T, to string) *proxy {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &proxy{lis: lis}
	t.Cleanup(func() { lis.Close(); p.cut() })
	go func() {
		for {
			a, err := lis.Accept()
			if err != nil {
				return
			}
			b, err := net.Dial("tcp", to)
			if err != nil {
				a.Close()
				continue
			}
			p.mu.Lock()
			p.now = append(p.now, a, b)
			p.mu.Unlock()
			for _, pair := range [][2]net.Conn{{a, b}, {b, a}} {
				go func() {
					_, _ = io.Copy(pair[0], pair[1])
					pair[0].Close()
				}()
			}
		}
	}()
	return p
}

func (p *proxy) cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.now {
		c.Close()
	}
	p.now = nil
}

// The published Rust client for Corrosion works with a region node.
func TestPublishedRustClient(t *testing.T) {
	program := buildClient(t)
	s := newServer(t, corrosionapi.Config{})
	d := s.drive(t, program, s.addr)

	d.do(`{"exec": [["INSERT INTO types VALUES (?, ?, ?, ?, ?)", ["t1", 9007199254740993, 2.0, "x", [0, 1, 255]]], {"query": "INSERT INTO types (id, i) VALUES (:id, :i)", "params": null, "named_params": {":id": "t2", ":i": -9223372036854775808}}]}`)
	d.expect(`{"exec":{"actor_id":"` + actorOf(s) + `","results":[{"rows_affected":1,"time":T},{"rows_affected":1,"time":T}],"time":T,"version":2}}`)
	d.do(`{"query": ["SELECT * FROM types ORDER BY id", null]}`)
	d.expect(`{"query":[{"columns":["id","i","r","t","b"]},{"row":[1,["t1",9007199254740993,2.0,"x",[0,1,255]]]},{"row":[2,["t2",-9223372036854775808,null,null,null]]},{"eoq":{"time":T}}]}`)
	d.do(`{"exec": ["INSERT INTO nosuch VALUES (1)"]}`)
	if line := d.next(); !strings.Contains(line, "ResponseError") || !strings.Contains(line, "no such table: nosuch") {
		t.Errorf("a failed transaction: %s", line)
	}
	d.do(`{"query": ["SELECT * FROM nosuch", 5]}`)
	if line := d.next(); !strings.Contains(line, "ResponseError") || !strings.Contains(line, "no such table: nosuch") {
		t.Errorf("a failed query: %s", line)
	}
	d.do(`{"stats": ["types", "nosuch"]}`)
	d.expect(`{"stats":{"invalid_tables":["nosuch"],"total_row_count":2}}`)
	s.health = corrosionapi.Health{Gaps: 1, Members: 3, P99Lag: 1}
	d.do(`{"health": ""}`)
	d.expect(`{"health":{"response":{"gaps":1,"members":3,"p99_lag":1.0,"queue_size":0}}}`)
	d.do(`{"updates": "types"}`)
	d.expect(`{"subscribed":true}`)
	s.write(`["DELETE FROM types WHERE id = 't2'"]`)
	d.expect(`{"notify":{"notify":["delete",["t2"]]}}`)
}

// The client resumes its subscription without a gap after a restart of the node, a
// network failure, and a pause in which it read too slowly. A node that stops aborts
// its streams, because the client does not reconnect after an orderly end.
func TestPublishedRustClientResumes(t *testing.T) {
	program := buildClient(t)
	cut := cutOffs{make(chan string, 1)}
	s := newServer(t, corrosionapi.Config{Stall: time.Second, Logger: slog.New(slog.NewTextHandler(cut, nil))})
	p := newProxy(t, s.addr)
	d := s.drive(t, program, p.lis.Addr().String())
	s.write(`["INSERT INTO machines (id, app, port) VALUES ('m1', 'web', 0)"]`)
	d.do(`{"subscribe": "SELECT id, port, metadata FROM machines"}`)
	for seen := 0; seen < 4; seen++ { // subscribed, columns, row and end; the first may come at any position
		d.next()
	}
	last := 0
	change := func(what string) string {
		t.Helper()
		last++
		line := d.next()
		var got struct {
			Event struct{ Change []json.RawMessage }
		}
		if err := json.Unmarshal([]byte(line), &got); err != nil || len(got.Event.Change) != 4 || string(got.Event.Change[3]) != fmt.Sprint(last) {
			t.Fatalf("%s: want change %d, got %.300s", what, last, line)
		}
		return line
	}
	step := 0
	write := func() {
		t.Helper()
		step++
		s.write(fmt.Sprintf(`["UPDATE machines SET port = %d"]`, step))
	}
	write()
	change("at first")
	s.stop()
	s.start()
	write()
	change("after a restart")
	p.cut()
	write()
	change("after a cut")

	if err := d.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	big := strings.Repeat("x", 60_000)
	const many = 300 // more than fits into the socket buffers
	for i := range many {
		s.write(fmt.Sprintf(`[["UPDATE machines SET metadata = ?", ["%d%s"]]]`, i, big))
	}
	select {
	case <-cut.seen:
	case <-time.After(time.Minute):
		t.Fatal("a client that did not read was never cut off")
	}
	if err := d.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	end := fmt.Sprintf(`"%dx`, many-1)
	for line := ""; !strings.Contains(line, end); { // concurrent writes arrive as one change
		line = change("after a pause")
	}
}

func actorOf(s *server) string { return actor.Of(s.db.Incarnation()).String() }
