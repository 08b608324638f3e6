//go:build integration

package region_test

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// nginx runs the server from docs/reference/http.md as a proxy for a node and its
// metrics, and returns its address.
func (n *node) nginx(metrics string) string {
	n.t.Helper()
	program := need.Program(n.t, "nginx")
	page, err := os.ReadFile("../docs/reference/http.md")
	if err != nil {
		n.t.Fatal(err)
	}
	_, server, _ := strings.Cut(string(page), "```nginx\n")
	server, _, found := strings.Cut(server, "```")
	if !found {
		n.t.Fatal("the page has no server")
	}
	addr := nobody(n.t)
	for from, to := range map[string]string{"127.0.0.1:8088": addr, "127.0.0.1:7403": n.addr.HTTP, "127.0.0.1:7402": metrics} {
		if !strings.Contains(server, from) {
			n.t.Fatalf("the page's server does not name %s", from)
		}
		server = strings.ReplaceAll(server, from, to)
	}
	dir := n.t.TempDir()
	config := "daemon off; master_process off; pid nginx.pid; events {} http { access_log off; " +
		"client_body_temp_path b; proxy_temp_path p; fastcgi_temp_path f; uwsgi_temp_path u; scgi_temp_path s;\n" + server + "}"
	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(config), 0o600); err != nil {
		n.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cmd, said := exec.CommandContext(ctx, program, "-p", dir, "-c", "nginx.conf", "-e", "stderr"), &bytes.Buffer{}
	cmd.Stderr = said
	if err := cmd.Start(); err != nil {
		n.t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { defer close(ended); _ = cmd.Wait() }()
	n.t.Cleanup(func() { cancel(); <-ended })
	for {
		if conn, err := net.Dial("tcp", addr); err == nil {
			conn.Close()
			return addr
		}
		select {
		case <-ended:
			n.t.Fatalf("nginx ended: %s", said)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// A stream may be idle for long. Even through a proxy with default settings, the client
// must notice at once that the stream is open, and receive each event without delay.
func TestEveryStreamPassesAProxyAtOnce(t *testing.T) {
	c := newCluster(t, "w1")
	metrics := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "up 1\n") }))
	defer metrics.Close()
	proxy := c.nodes["w1"].nginx(metrics.Listener.Addr().String())
	c.nodes["w1"].openAPI().ok("POST", "/api/v1/publish", web1)
	for _, s := range []struct{ method, path, accept, body, first string }{
		{"POST", "/v1/subscriptions", "", `"SELECT id FROM fleet_machines"`, `{"columns":["id"]}`},
		{"POST", "/v1/subscriptions?skip_rows=true", "", `"SELECT id FROM fleet_machines"`, ""},
		{"POST", "/v1/updates/fleet_machines", "", "{}", ""},
		{"GET", "/api/v1/watch?sql=SELECT+id+FROM+fleet_machines", "", "", `{"columns":["id"]}`},
		{"GET", "/api/v1/watch?sql=SELECT+id+FROM+fleet_machines", "text/event-stream", "", "event: columns"},
		{"GET", "/api/v1/watch?app=web", "", "", `{"status"`},
		{"GET", "/api/v1/watch?table=fleet_machines", "", "", `{"status"`},
		{"POST", "/api/v1/query", "", `{"sql": "SELECT 1 AS one"}`, `{"columns":["one"]}`},
		{"GET", "/metrics", "", "", "up 1"},
	} {
		t.Run(s.path+" "+s.accept, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Second) // nginx closes idle connections after 60 s
			defer cancel()
			req, err := http.NewRequestWithContext(ctx, s.method, "http://"+proxy+s.path, strings.NewReader(s.body))
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Content-Type", "application/json")
			req.Header.Set("Accept", s.accept)
			res, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatalf("no header came: %v", err)
			}
			defer res.Body.Close()
			if res.StatusCode != http.StatusOK {
				t.Fatal(res.Status)
			}
			if s.first == "" {
				return
			}
			if line, err := bufio.NewReader(res.Body).ReadString('\n'); !strings.HasPrefix(line, s.first) {
				t.Errorf("first came %q, %v; want %s", line, err, s.first)
			}
		})
	}
}

// Clients of /v1 reconnect after a stream that was cut off, but not after one that
// ended in order.
func TestAStoppedNodeCutsStreamsOffThroughAProxy(t *testing.T) {
	c := newCluster(t, "w1")
	proxy := c.nodes["w1"].nginx(nobody(t))
	res, err := http.Post("http://"+proxy+"/v1/subscriptions", "application/json", strings.NewReader(`"SELECT id FROM fleet_machines"`))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	r := bufio.NewReader(res.Body)
	if _, err := r.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	c.nodes["w1"].stop()
	if _, err := io.ReadAll(r); err == nil {
		t.Error("the stream ended in order")
	}
}
