//go:build alone

package deadlock

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

// With this variable, the test's program is a proxy. The value is a proxyConfig in JSON.
const proxyVariable = "DEADLOCK_PROXY"

func TestMain(m *testing.M) {
	if config := os.Getenv(proxyVariable); config != "" {
		log.Fatal(runProxy(config))
	}
	m.Run()
}

// bug is the id of a machine that hangs a proxy. It says when.
type bug string

const (
	atOnce     bug = "at-once"
	afterCheck bug = "after-check" // bugDelay after a check has passed with it
	atRequest  bug = "at-request"  // for its app
)

const bugDelay = 20 * time.Millisecond

// loadedLine is what a proxy logs once in each run in which it has the bad row of an app.
func loadedLine(app string) string { return "has loaded the bad row of " + app + "\n" }

type proxyConfig struct{ Name, Home, Router, Dir, Cert, CA string }

// buggyProxy loads an app at the first request for it. It answers /APP with the ids of the app's machines.
type buggyProxy struct {
	catalog *catalog.Client

	mu   sync.Mutex // a bug takes it for ever
	bugs map[string]bug
}

// runProxy serves on the listener that its supervisor has passed. Only the catalog's watchdog ends a hang.
func runProxy(config string) error {
	var cfg proxyConfig
	if err := json.Unmarshal([]byte(config), &cfg); err != nil {
		return err
	}
	listener, err := net.FileListener(os.NewFile(3, "listener"))
	if err != nil {
		return err
	}
	p := &buggyProxy{bugs: map[string]bug{}}
	p.catalog, err = catalog.New(catalog.Config{
		Routers: []string{cfg.Router}, Cert: cfg.Cert, Key: cfg.Cert, CA: cfg.CA,
		Client: cfg.Name, Home: cfg.Home, Dir: cfg.Dir, Alive: p.alive, Logger: slog.Default(),
	})
	if err != nil {
		return err
	}
	go p.follow()
	go func() { log.Fatal(p.catalog.Run(context.Background())) }()
	go func() { log.Fatal(http.Serve(listener, p)) }()
	_, err = io.Copy(io.Discard, os.Stdin)
	return fmt.Errorf("the supervisor has gone: %v", err)
}

func (p *buggyProxy) follow() {
	for {
		changed := p.catalog.Changed()
		p.load()
		<-changed
	}
}

// load takes the catalog's rows into the proxy.
func (p *buggyProxy) load() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, app := range p.catalog.Apps() {
		view, _ := p.catalog.Lookup(app)
		for _, e := range view.Candidates {
			b := bug(e.Machine[strings.IndexByte(e.Machine, '.')+1:])
			if p.bugs[app] == "" && (b == atOnce || b == afterCheck || b == atRequest) {
				p.bugs[app] = b
				log.Print(loadedLine(app))
			}
		}
		if p.bugs[app] == atOnce {
			p.mu.Lock()
		}
	}
}

func (p *buggyProxy) request(ctx context.Context, app string) (machines []string) {
	view, _ := p.catalog.Get(ctx, app) // after an error, it has no machines
	p.load()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bugs[app] == atRequest {
		p.mu.Lock()
	}
	for _, e := range view.Endpoints {
		machines = append(machines, e.Machine)
	}
	return machines
}

func (p *buggyProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	fmt.Fprint(w, p.request(r.Context(), r.URL.Path[1:]))
}

func (p *buggyProxy) alive(ctx context.Context) error {
	canceled, cancel := context.WithCancel(ctx) // so a request waits for no list
	cancel()
	for _, app := range catalog.AppsOnTrial(ctx) {
		p.request(canceled, app)
	}
	p.load()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range p.bugs {
		if b == afterCheck {
			time.AfterFunc(bugDelay, p.mu.Lock)
		}
	}
	return nil
}
