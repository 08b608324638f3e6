//go:build integration

package routes

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// servers are the names of the apps, and the first labels of their hosts.
var servers = []string{"node", "gunicorn", "go"}

// apps are real servers. Each reports a request in the headers Got-Target, Got-Path and Got-Headers.
// The one in Go is this type. Safe for concurrent use.
type apps struct {
	node string // its host:port

	mu       sync.Mutex
	arrivals map[string]int // by the query
}

func (w *world) startApps(t *testing.T) *apps {
	gunicorn := filepath.Join(realproxy.Tools(), "gunicorn")
	if _, err := os.Stat(gunicorn); err != nil {
		need.Missing(t, "gunicorn (run make deps)")
	}
	python := exec.Command(need.Program(t, "python3"), "-B", "-m", "gunicorn", "--bind", "fd://3", "--chdir", "testdata",
		"--threads", "32", "--timeout", "0", "--no-control-socket",
		"--forwarded-allow-ips", "*", // as is usual in a container
		"--header-map", "dangerous", // as before release 22, X_Real_IP is X-Real-IP
		"app:app")
	python.Env = append(os.Environ(), "PYTHONPATH="+gunicorn)
	a := &apps{node: startProgram(t, exec.Command(need.Program(t, "node"), "testdata/app.js")), arrivals: map[string]int{}}
	w.publish(t, home,
		machineAt(t, a.node, "node", "", inBothDomains("node.@")...),
		machineAt(t, startProgram(t, python), "gunicorn", "", inBothDomains("gunicorn.@")...),
	)
	for range 2 { // a proxy may repeat a request only at another machine
		s := httptest.NewServer(a)
		t.Cleanup(s.Close)
		w.publish(t, home, machineAt(t, s.Listener.Addr().String(), "go", "", inBothDomains("go.@", "open.@")...))
	}
	single := httptest.NewServer(a)
	t.Cleanup(single.Close)
	w.publish(t, home, machineAt(t, single.Listener.Addr().String(), "single", "", "single."+plain))
	slow := httptest.NewUnstartedServer(a)
	slow.Config.ErrorLog = log.New(io.Discard, "", 0) // health checks end in the handshake
	slow.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		return nil, backoff.Wait(hello.Context(), 3*time.Second)
	}}
	slow.StartTLS()
	t.Cleanup(slow.Close)
	w.publish(t, home, machineAt(t, slow.Listener.Addr().String(), "slow", "https", "slow."+plain))
	return a
}

// startProgram starts a server that listens on file descriptor 3, and returns its host:port.
func startProgram(t *testing.T, cmd *exec.Cmd) string {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	harness.Check(t, err)
	defer listener.Close()
	socket, err := listener.File()
	harness.Check(t, err)
	defer socket.Close()
	cmd.ExtraFiles = []*os.File{socket}
	p := &exectest.Process{Log: filepath.Join(t.TempDir(), "log")}
	harness.Check(t, p.Start(cmd))
	t.Cleanup(func() {
		_ = p.Signal(syscall.SIGINT) // fails if it has crashed
		p.Wait(harness.Patience)
		if t.Failed() {
			t.Log(cmd.Path, p.Tail())
		}
	})
	return listener.Addr().String()
}

// largeAnswer is more than the sockets between an app and a client hold.
const largeAnswer = 32 << 20

func (a *apps) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.count(r.URL.RawQuery, 1)
	switch r.URL.Path {
	case "/hang-up":
		panic(http.ErrAbortHandler)
	case "/cookie": // too large for the header of an answer
		w.Header().Set("Got-App", fmt.Sprint("cookie of ", len(r.Header.Get("Cookie"))))
		return
	}
	headers := map[string]string{}
	for name, values := range r.Header {
		headers[strings.ToLower(name)] = strings.Join(values, ", ")
	}
	text, _ := json.Marshal(headers) // strings cannot fail
	w.Header().Set("Got-Headers", string(text))
	w.Header().Set("Got-Close", fmt.Sprint(r.Close))
	w.Header().Set("Got-Path", path.Clean(r.URL.Path))
	mirror("go").ServeHTTP(w, r)
	switch r.URL.Path {
	case "/late":
		_ = backoff.Wait(r.Context(), pause) // if the proxy has given up, nobody reads the answer
		fmt.Fprint(w, "late")
	case "/never":
		<-r.Context().Done()
	case "/trickle":
		w.Header().Set("Content-Type", "text/plain")
		for _, letter := range trickled {
			fmt.Fprintf(w, "%c", letter)
			_ = http.NewResponseController(w).Flush() // the client compares
			_ = backoff.Wait(r.Context(), time.Second)
		}
	case "/upload":
		body, _ := io.ReadAll(r.Body)
		_, _ = w.Write(body)
	case "/large":
		chunk := make([]byte, 1<<20)
		for range largeAnswer / len(chunk) {
			_, _ = w.Write(chunk) // the client counts
		}
	}
}

// count adds to the arrivals of a query, and returns them.
func (a *apps) count(query string, n int) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.arrivals[query] += n
	return a.arrivals[query]
}
