// Command proxy is a small reverse proxy: it sends a request for web.example.com to a machine of the
// app web, in its home region if possible. It also shows how a proxy keeps a table of its own, and how
// it checks itself as a canary.
package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

// drainTime is how long a stop waits for open requests.
const drainTime = 3 * time.Second

func main() {
	listen := flag.String("listen", "127.0.0.1:8080", "address to listen on")
	joinDir := flag.String("join-dir", "", "the --dir of 'firebreak join --certificate-only'")
	apps := flag.String("apps", "", "comma-separated apps to serve")
	home := flag.String("home", "", "region of this proxy; other regions get only the traffic that it cannot serve")
	prefer := flag.String("prefer", "", "tag of the machines to use; an app without such machines uses all")
	routers := flag.String("routers", "", "without --join-dir: comma-separated router addresses (host:port)")
	cert := flag.String("cert", "", "without --join-dir: client certificate file")
	key := flag.String("key", "", "without --join-dir: private key file")
	ca := flag.String("ca", "", "without --join-dir: file with the fleet's CA certificates")
	dir := flag.String("dir", "", "directory that keeps the last known endpoints across restarts")
	flag.Parse()
	listener, err := net.Listen("tcp", *listen)
	if err != nil {
		log.Fatal(err)
	}
	p := newProxy(listener.Addr().String(), preferring(*prefer))
	c, err := catalog.New(catalog.Config{
		JoinDir: *joinDir, Home: *home, Dir: *dir, Alive: p.alive, Logger: slog.Default(),
		Routers: list(*routers), Cert: *cert, Key: *key, CA: *ca, // only without JoinDir
	})
	if err != nil {
		log.Fatal(err)
	}
	p.handler = p.forward(c)
	go p.follow(context.Background(), c)
	for _, app := range list(*apps) {
		c.Watch(app)
	}
	if err := run(c, listener, p.handler); err != nil {
		log.Fatal(err)
	}
}

// run serves until SIGTERM or SIGINT. It stops the catalog first: a check that failed at a closed listener, or
// an exit before Run has returned, would be blamed on the rows on trial.
func run(c *catalog.Client, listener net.Listener, handler http.Handler) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	server := &http.Server{Handler: handler}
	go func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			log.Fatal(err)
		}
	}()
	if err := c.Run(ctx); err != nil {
		return err
	}
	stop() // a second signal ends the process
	draining, cancel := context.WithTimeout(context.Background(), drainTime)
	defer cancel()
	_ = server.Shutdown(draining) // the exit cuts off the requests that are left
	return nil
}

// list splits the value of a flag at its commas.
func list(value string) []string {
	return strings.FieldsFunc(value, func(r rune) bool { return r == ',' })
}

// proxy is safe for concurrent use once handler is set.
type proxy struct {
	self    string       // host:port on which it listens
	client  *http.Client // for requests to self
	handler http.Handler
	tagFor  func(catalog.View) string // computes an app's entry in the table
	catchUp chan chan struct{}        // follow closes each channel once the table is current

	mu    sync.RWMutex
	table map[string]string // by app: the tag that its machines must have; empty for any
}

func newProxy(self string, tagFor func(catalog.View) string) *proxy {
	return &proxy{
		self: self, client: &http.Client{Transport: &http.Transport{}}, tagFor: tagFor,
		catchUp: make(chan chan struct{}), table: map[string]string{},
	}
}

// preferring returns a function that chooses a tag for the apps in which an endpoint has it.
func preferring(tag string) func(catalog.View) string {
	hasTag := func(e catalog.Endpoint) bool { return slices.Contains(e.Tags, tag) }
	return func(view catalog.View) string {
		if slices.ContainsFunc(view.Endpoints, hasTag) {
			return tag
		}
		return ""
	}
}

// forward returns the handler of all requests.
func (p *proxy) forward(c *catalog.Client) http.Handler {
	transport := c.Transport() // chooses the machine
	transport.Tag = func(r *http.Request) string { return p.tagOf(transport.App(r)) }
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetXForwarded()
			r.Out.URL.Scheme = "http" // or a client could choose
		},
		Transport: transport,
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			if r.Host != p.self && r.Context().Err() == nil {
				log.Printf("%s: %v", r.Host, err)
			}
			catalog.Refuse(w, r, err)
		},
	}
}

func (p *proxy) tagOf(app string) string {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.table[app]
}

// follow keeps the table up to date until ctx ends.
func (p *proxy) follow(ctx context.Context, c *catalog.Client) {
	var cursor catalog.Cursor
	for {
		changed := c.Changed()
		cursor = p.update(c, cursor)
		select {
		case <-changed:
		case done := <-p.catchUp:
			cursor = p.update(c, cursor)
			close(done)
		case <-ctx.Done():
			return
		}
	}
}

// update computes the entries of the apps that have changed after a cursor, and returns the next cursor.
func (p *proxy) update(c *catalog.Client, after catalog.Cursor) catalog.Cursor {
	apps, all, next := c.ChangedApps(after)
	if all {
		apps = c.Apps()
	}
	for _, app := range apps {
		view, _ := c.Lookup(app)
		tag := p.tagFor(view)
		p.mu.Lock()
		p.table[app] = tag
		p.mu.Unlock()
	}
	return next
}

// alive hangs if a change has hung the proxy.
func (p *proxy) alive(ctx context.Context) error {
	// Wait until the table has every change that the catalog has.
	done := make(chan struct{})
	select {
	case p.catchUp <- done:
		<-done
	case <-ctx.Done():
		return ctx.Err()
	}

	// A canceled request reads the table and chooses a machine, but is never sent.
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	for _, app := range catalog.AppsOnTrial(ctx) {
		r := httptest.NewRequestWithContext(canceled, http.MethodHead, "/", nil)
		r.Host = app
		p.handler.ServeHTTP(httptest.NewRecorder(), r)
	}

	// Test the listener. Any status will do: the request names no app.
	_, err := p.client.Head("http://" + p.self)
	return err
}
