package kubernetes

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// fake is an API server in memory, with a source that reads the namespaces blog and shop. Each page has
// one object. It needs a synctest bubble.
type fake struct {
	*testing.T
	cfg     Config
	source  worker.Source
	silent  atomic.Bool // the network loses everything
	changes atomic.Int64
	failed  chan error // gets the result of Watch

	mu       sync.Mutex
	log      []change      // a change's version is its index plus one
	grown    chan struct{} // closed when the log grows
	fault    fault
	requests []*http.Request
}

type change struct {
	collection string // NAMESPACE/PLURAL
	event
}

// fault reports whether it has answered a request.
type fault func(http.ResponseWriter, *http.Request) bool

// play starts with the ready pods a and b of the app web in shop, each in its own slice.
func play(t *testing.T, http2 bool, test func(*fake)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{T: t, grown: make(chan struct{}), failed: make(chan error, 1)}
		listener := bufconn.Listen(1 << 20)
		server := &httptest.Server{Listener: listener, EnableHTTP2: http2, Config: &http.Server{Handler: f, ErrorLog: log.New(io.Discard, "", 0)}}
		server.StartTLS()
		t.Cleanup(func() {
			server.Config.Close()
			time.Sleep(time.Minute)
		})
		dir := t.TempDir()
		f.cfg = Config{
			Namespaces: []string{"shop", "blog", "shop"}, Server: "https://example.com/",
			TokenFile: filepath.Join(dir, "token"), CA: filepath.Join(dir, "ca"),
		}
		write(t, f.cfg.TokenFile, "first\n")
		write(t, f.cfg.CA, certificateText(server.Certificate().Raw))
		var err error
		f.source, err = newSource(f.cfg, func(ctx context.Context, _, _ string) (net.Conn, error) {
			conn, err := listener.DialContext(ctx)
			return lossy{conn, &f.silent}, err
		})
		if err != nil {
			t.Fatal(err)
		}
		f.send("ADDED", "shop", service("web"), slice("web-1", pod("a", "10.0.0.1")), slice("web-2", pod("b", "10.0.0.2")))
		test(f)
	})
}

func certificateText(der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func write(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

type lossy struct {
	net.Conn
	silent *atomic.Bool
}

func (l lossy) Read(p []byte) (int, error) {
	for {
		if n, err := l.Conn.Read(p); err != nil || !l.silent.Load() {
			return n, err
		}
	}
}

func (f *fake) send(kind, namespace string, objects ...*object) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, o := range objects {
		o.Metadata.ResourceVersion = strconv.Itoa(len(f.log) + 1)
		f.log = append(f.log, change{namespace + "/" + resourceOf(o).plural, event{kind, o}})
	}
	close(f.grown)
	f.grown = make(chan struct{})
}

func (f *fake) inject(fault fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fault = fault
}

// answer returns a fault for the next requests whose URL contains a text.
func answer(times int64, text string, code int, body string) fault {
	var count atomic.Int64
	return func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.Contains(r.RequestURI, text) || count.Add(1) > times {
			return false
		}
		w.WriteHeader(code)
		fmt.Fprint(w, body)
		return true
	}
}

const always = 1 << 40

// takeRequests returns the requests since its last call.
func (f *fake) takeRequests() []*http.Request {
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	taken := f.requests
	f.requests = nil
	return taken
}

func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	f.requests = append(f.requests, r)
	fault := f.fault
	f.mu.Unlock()
	_, collection, _ := strings.Cut(r.URL.Path, "/namespaces/")
	switch query := r.URL.Query(); {
	case fault != nil && fault(w, r):
	case query.Has("watch"):
		f.serveWatch(w, r, collection)
	case query.Has("resourceVersion"):
		f.Errorf("a cache that lags may answer %s", r.URL)
	default:
		f.serveList(w, r, collection)
	}
}

func (f *fake) history() ([]change, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.log, f.grown
}

func number(r *http.Request, key string) int {
	n, _ := strconv.Atoi(r.URL.Query().Get(key))
	return n
}

func (f *fake) serveList(w http.ResponseWriter, r *http.Request, collection string) {
	changes, _ := f.history()
	byName := map[string]*object{}
	for _, c := range changes {
		if c.collection == collection && c.Type == "DELETED" {
			delete(byName, c.Object.Metadata.Name)
		} else if c.collection == collection {
			byName[c.Object.Metadata.Name] = c.Object
		}
	}
	p := page{Kind: map[string]string{"services": "ServiceList", "endpointslices": "EndpointSliceList"}[path.Base(collection)]}
	p.Metadata.ResourceVersion = strconv.Itoa(len(changes))
	if i := number(r, "continue"); i < len(byName) {
		p.Items = []*object{byName[slices.Sorted(maps.Keys(byName))[i]]}
		p.Metadata.Continue = strconv.Itoa(i + 1)
	}
	_ = json.NewEncoder(w).Encode(p)
}

func (f *fake) serveWatch(w http.ResponseWriter, r *http.Request, collection string) {
	end := time.After(time.Duration(number(r, "timeoutSeconds")) * time.Second)
	for version := number(r, "resourceVersion"); ; {
		changes, grown := f.history()
		for ; version < len(changes); version++ {
			if changes[version].collection == collection {
				_ = json.NewEncoder(w).Encode(changes[version].event)
			}
		}
		w.(http.Flusher).Flush()
		select {
		case <-grown:
		case <-r.Context().Done():
			return
		case <-end:
			fmt.Fprintf(w, `{"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "%d"}}}`+"\n", version)
			return
		}
	}
}

func (f *fake) watch() {
	go func() { f.failed <- f.source.Watch(f.Context(), func() { f.changes.Add(1) }) }()
	synctest.Wait()
}

// has checks that the watch runs, and the ids of its machines.
func (f *fake) has(want ...string) []worker.Machine {
	f.Helper()
	synctest.Wait()
	if len(f.failed) > 0 {
		f.Fatalf("the watch has ended: %v", <-f.failed)
	}
	machines, err := f.source.List(f.Context())
	var ids []string
	for _, m := range machines {
		ids = append(ids, m.ID)
	}
	if err != nil || !slices.Equal(ids, want) {
		f.Fatalf("got %q, %v; want %q", ids, err, want)
	}
	return machines
}

func (f *fake) failsWithin(limit time.Duration, want string) {
	f.Helper()
	select {
	case err := <-f.failed:
		if err == nil || !strings.Contains(err.Error(), want) {
			f.Fatalf("got %v, want %q", err, want)
		}
	case <-time.After(limit):
		f.Fatalf("the watch still runs after %v", limit)
	}
}
