package acmeorder_test

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/acmeorder"
)

const (
	shop        = "shop.example.com"
	letsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"
	day         = 24 * time.Hour
	orderTakes  = 5 * time.Second
)

// world is an edge, DNS, a CA, and a proxy that orders what it lacks at each change of its file. Caddy cancels
// its orders then, and serves only the names in its file.
type world struct {
	t     *testing.T
	proxy backend.Proxy
	dir   string
	begun time.Time
	stop  func() // the edge

	rendering sync.Mutex
	schedule  *acmeorder.Schedule

	mu           sync.Mutex
	hosts        []acmeorder.Host
	file         acmeorder.Plan
	writes       int
	stopped      bool              // the proxy does not run
	hidesMarker  bool              // Traefik runs, but never answers the marker
	dns          map[string]string // an order succeeds if the answer is "right"
	certificates map[string]*x509.Certificate
	orders       map[string][]time.Duration // since begun
}

// inWorld runs a test in fake time, with the route shop at home.
func inWorld(t *testing.T, kind string, prepare func(*world), test func(*testing.T, *world)) {
	t.Run(kind, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := &world{t: t, proxy: backend.Proxy{Kind: kind, ACME: letsEncrypt}, dir: t.TempDir(), begun: time.Now()}
			w.hosts = []acmeorder.Host{{Name: shop, AtHome: true, Open: true}}
			w.dns = map[string]string{}
			w.certificates = map[string]*x509.Certificate{}
			w.orders = map[string][]time.Duration{}
			prepare(w)
			w.start()
			defer func() { w.stop() }()
			time.Sleep(100 * time.Millisecond) // so that the test never acts at the moment of a check
			test(t, w)
		})
	})
}

func inBothWorlds(t *testing.T, prepare func(*world), test func(*testing.T, *world)) {
	inWorld(t, "caddy", prepare, test)
	inWorld(t, "traefik", prepare, test)
}

func nothing(*world) {}

func (w *world) start() {
	w.schedule = acmeorder.Open(acmeorder.Config{
		Proxy: w.proxy, Network: w, Output: filepath.Join(w.dir, "output"), File: filepath.Join(w.dir, "orders"),
		Changed: func() { go w.render(false) }, Logger: slog.New(slog.DiscardHandler),
	})
	w.render(false)
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	running.Go(func() { w.schedule.Run(ctx) })
	w.stop = func() {
		cancel()
		running.Wait()
		synctest.Wait()
	}
}

func (w *world) restart() {
	w.stop()
	w.start()
}

func (w *world) write(name, text string) {
	if err := os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o600); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

// render does what package template does. otherChange is a change of another route.
func (w *world) render(otherChange bool) {
	w.rendering.Lock()
	defer w.rendering.Unlock()
	var hosts []acmeorder.Host
	w.set(func() { hosts = slices.Clone(w.hosts) })
	plan := w.schedule.Plan(hosts)
	changes := otherChange || plan.Marker != w.file.Marker || !maps.Equal(plan.Orders, w.file.Orders)
	if changes && w.schedule.Withdraw(w.t.Context()) {
		plan = w.schedule.Plan(hosts)
	}
	runs := true
	w.set(func() {
		w.file = plan
		runs = !w.stopped
		if changes && runs {
			w.load()
		}
	})
	if runs {
		w.schedule.Written()
	}
}

func (w *world) load() {
	w.writes++
	write := w.writes
	for host, orders := range w.file.Orders {
		if !orders || w.certificates[host] != nil || w.proxy.Kind == "traefik" && w.inProgress(host) {
			continue
		}
		w.orders[host] = append(w.orders[host], time.Since(w.begun))
		if w.dns[host] == "right" {
			time.AfterFunc(orderTakes, func() {
				w.set(func() {
					if w.proxy.Kind == "traefik" || w.writes == write {
						w.issue(host, 0, 90*day)
					}
				})
			})
		}
	}
}

// inProgress reports whether the CA has not yet answered the last order of a name. Traefik begins no other then.
func (w *world) inProgress(host string) bool {
	takes := time.Second
	if w.dns[host] == "right" {
		takes = orderTakes
	}
	earlier := w.orders[host]
	return len(earlier) > 0 && time.Since(w.begun) <= earlier[len(earlier)-1]+takes
}

func (w *world) issue(host string, age, left time.Duration) {
	w.certificates[host] = &x509.Certificate{
		DNSNames: []string{host}, RawIssuer: []byte("ca"), NotBefore: time.Now().Add(-age), NotAfter: time.Now().Add(left),
	}
}

func (w *world) Loaded(_ context.Context, marker string) (loaded, runs bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.stopped && !w.hidesMarker && marker == w.file.Marker, !w.stopped
}

func (w *world) Certificate(_ context.Context, host string) (*x509.Certificate, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.stopped:
		return nil, errors.New("connection refused")
	case w.proxy.Kind == "caddy" && !w.file.Orders[host]:
		return nil, nil
	}
	return w.certificates[host], nil
}

func (w *world) Addresses(_ context.Context, host string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.dns[host]
}

// add adds routes whose names have an answer in DNS, and returns the last name. It renders nothing.
func (w *world) add(count int, atHome bool, answer string) (name string) {
	w.set(func() {
		for range count {
			name = fmt.Sprintf("n%04d.example.com", len(w.hosts))
			w.hosts = append(w.hosts, acmeorder.Host{Name: name, AtHome: atHome, Open: true})
			w.dns[name] = answer
		}
	})
	return name
}

// changeOthers changes other routes every 20 s for a time.
func (w *world) changeOthers(during time.Duration) {
	for range during / (20 * time.Second) {
		time.Sleep(20 * time.Second)
		w.render(true)
	}
}

// wantOrders checks how many whole minutes have passed before each order of shop, since the last one.
func (w *world) wantOrders(t *testing.T, minutes ...int) {
	t.Helper()
	var got []int
	w.set(func() {
		var last time.Duration
		for _, at := range w.orders[shop] {
			got = append(got, int((at-last)/time.Minute))
			last = at
		}
	})
	if diff := cmp.Diff(minutes, got); diff != "" {
		t.Errorf("minutes between the orders (-want +got):\n%s", diff)
	}
}

func (w *world) allOrders() (count int) {
	w.set(func() {
		for _, orders := range w.orders {
			count += len(orders)
		}
	})
	return count
}

func (w *world) inFile(host string) (orders bool) {
	w.set(func() { orders = w.file.Orders[host] })
	return orders
}

func (w *world) serves(host string) bool {
	leaf, _ := w.Certificate(w.t.Context(), host)
	return leaf != nil
}

// warns checks the names that lack their certificate after some time.
func (w *world) warns(after time.Duration, want string) {
	w.t.Helper()
	synctest.Sleep(after)
	if got := strings.Join(w.schedule.NotIssued(), " "); got != want {
		w.t.Errorf("not issued: %q, want %q", got, want)
	}
}
