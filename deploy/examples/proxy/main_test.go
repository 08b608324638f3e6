package main

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// stage is a real node and router, and one proxy of the app web in the node's region.
type stage struct {
	*fleettest.Fleet
	t       *testing.T
	node    fleettest.Node
	router  routerv1.RouterServiceClient
	catalog *catalog.Client
	proxy   *proxy

	ended     chan struct{} // ends the deadlocks
	passedBad atomic.Bool   // a check of the machine "bad" has passed
	requests  atomic.Int32  // that have reached a machine
}

// bugs says where the machine "bad" hangs the proxy.
type bugs struct{ inTable, inRequest bool }

func newStage(t *testing.T, b bugs) *stage {
	s := &stage{Fleet: fleettest.New(t), t: t, ended: make(chan struct{})}
	global, _ := s.Global("g1")
	s.node = s.Node("iad", "w1", func(c *region.Config) { c.Globals = []string{global.GRPC} })
	s.Reconcile(s.node, s.machine("old"))
	router, _ := s.Router("r1", global.GRPC)
	s.router = s.RouterClient(router)

	server := httptest.NewUnstartedServer(nil)
	t.Cleanup(server.Close)
	s.proxy = newProxy(server.Listener.Addr().String(), func(view catalog.View) string {
		if hasBad(view) {
			<-time.After(20 * time.Millisecond) // much longer than a request takes
			s.hangIf(b.inTable)
		}
		return preferring("blue")(view)
	})
	files := s.Files(identity.ID{Role: identity.Client, Name: "p1"})
	var err error
	s.catalog, err = catalog.New(catalog.Config{Routers: []string{router}, Home: "iad", Cert: files.Cert, Key: files.Key, CA: files.CA, Alive: s.alive})
	if err != nil {
		t.Fatal(err)
	}
	forward := s.proxy.forward(s.catalog)
	s.proxy.handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		view, _ := s.catalog.Lookup(r.Host)
		s.hangIf(b.inRequest && hasBad(view))
		forward.ServeHTTP(w, r)
	})
	server.Config.Handler = s.proxy.handler
	server.Start()
	s.Go(func(ctx context.Context) error {
		s.proxy.follow(ctx, s.catalog)
		return nil
	})
	s.catalog.Watch("web")
	s.Go(s.catalog.Run)
	t.Cleanup(func() { close(s.ended) })
	fleettest.Eventually(t, "the proxy is a canary, and has the app", func() bool {
		view, _ := s.catalog.Lookup("web")
		return view.Complete && len(view.Endpoints) == 1 && !s.catalog.Direct() && len(s.canaries().GetCanaries()) == 1
	})
	return s
}

func hasBad(view catalog.View) bool {
	return slices.ContainsFunc(view.Endpoints, func(e catalog.Endpoint) bool { return e.Machine == "bad" })
}

func (s *stage) hangIf(so bool) {
	if so {
		<-s.ended
	}
}

func (s *stage) alive(ctx context.Context) error {
	view, _ := s.catalog.Lookup("web")
	err := s.proxy.alive(ctx)
	if err == nil && hasBad(view) && len(catalog.AppsOnTrial(ctx)) > 0 {
		s.passedBad.Store(true)
	}
	return err
}

// machine starts a server that answers with its id.
func (s *stage) machine(id string, tags ...string) *regionv1.Machine {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s.requests.Add(1)
		_, _ = io.WriteString(w, id)
	}))
	s.t.Cleanup(server.Close)
	metadata, err := trait.Set("", trait.Traits{Tags: tags})
	if err != nil {
		s.t.Fatal(err)
	}
	at := server.Listener.Addr().(*net.TCPAddr)
	return &regionv1.Machine{
		Id: id, App: "web", State: regionv1.MachineState_MACHINE_STATE_STARTED, Metadata: metadata,
		Addresses: []string{at.IP.String()}, Services: []*regionv1.Service{{Name: "http", Port: uint32(at.Port)}},
	}
}

func (s *stage) canaries() *routerv1.ListCanariesResponse {
	list, _ := s.router.ListCanaries(s.t.Context(), &routerv1.ListCanariesRequest{}) // callers poll
	return list
}

// get returns the proxy's answer to a request for web.
func (s *stage) get() string {
	answer := httptest.NewRecorder()
	s.proxy.handler.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "http://web.example.com/", nil))
	return answer.Body.String()
}

func TestTheCheckNeverPassesARowThatHangsTheProxy(t *testing.T) {
	t.Parallel()
	for name, b := range map[string]bugs{"in its table, 20 ms later": {inTable: true}, "in a request for the app": {inRequest: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t, b)
			s.Reconcile(s.node, s.machine("bad"))
			fleettest.Eventually(t, "the router holds the row", func() bool { return s.passedBad.Load() || len(s.canaries().GetHolds()) > 0 })
			if s.passedBad.Load() {
				t.Error("a check has passed with the bad row")
			}
		})
	}
}

func TestTheCheckSendsNothingToMachines(t *testing.T) {
	t.Parallel()
	s := newStage(t, bugs{})
	s.Reconcile(s.node, s.machine("bad"))
	fleettest.Eventually(t, "a check passes with the row", s.passedBad.Load)
	if n := s.requests.Load(); n != 0 {
		t.Errorf("the machines got %d requests", n)
	}
}

func TestTheTablePrefersTaggedMachines(t *testing.T) {
	t.Parallel()
	s := newStage(t, bugs{})
	if got := s.get(); got != "old" {
		t.Errorf("without a tagged machine: %q", got)
	}
	s.Reconcile(s.node, s.machine("plain"), s.machine("tagged", "blue"))
	fleettest.Eventually(t, "the table has the tag", func() bool { return s.proxy.tagOf("web") == "blue" })
	for range 20 {
		if got := s.get(); got != "tagged" {
			t.Fatalf("with a tagged machine: %q", got)
		}
	}
}

func TestSIGTERMStopsTheCatalogBeforeTheListener(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	request := func() error {
		_, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Head("http://" + listener.Addr().String())
		return err
	}
	router := routertest.Start(t)
	atGoodbye := make(chan error, 1)
	c, err := catalog.New(catalog.Config{
		Routers: []string{router.Addr}, TLS: router.Client.Client(identity.HasRole("test", identity.Router)),
		Guard: func([]*x509.Certificate, func()) func() { return func() { atGoodbye <- request() } },
	})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- run(c, listener, http.NotFoundHandler()) }()
	routertest.Eventually(t, nil, c.Err)
	if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(routertest.Receive(t, atGoodbye), routertest.Receive(t, ended)); err != nil {
		t.Error(err)
	}
	if request() == nil {
		t.Error("the listener is still open")
	}
}
