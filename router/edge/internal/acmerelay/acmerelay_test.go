package acmerelay_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/edge/internal/acmerelay"
)

var (
	token         = strings.Repeat("t", 43)
	authorization = token + "." + strings.Repeat("k", 43)
)

// relay passes a challenge for shop.example.com to peers that run the handlers.
func relay(t *testing.T, path string, handlers ...http.HandlerFunc) *httptest.ResponseRecorder {
	var peers []string
	for _, handler := range handlers {
		peer := httptest.NewServer(handler)
		t.Cleanup(peer.Close)
		peers = append(peers, peer.Listener.Addr().String())
	}
	req := httptest.NewRequestWithContext(t.Context(), "GET", acmerelay.Path+path, nil)
	req.Header.Set("Firebreak-Host", "shop.example.com")
	w := httptest.NewRecorder()
	acmerelay.NewRelay(func(context.Context, string) []string { return peers }, "443").Patient().ServeHTTP(w, req)
	return w
}

func answers(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func TestTheEdgeThatHasOrderedAnswersBesideOneThatHangs(t *testing.T) {
	hangs := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	knows := func(w http.ResponseWriter, r *http.Request) {
		if r.Host == "shop.example.com" && r.URL.Path == acmerelay.Path+token && r.Header.Get("Firebreak-Relayed") != "" {
			_, _ = io.WriteString(w, authorization)
		}
	}
	if w := relay(t, token, hangs, answers(308, ""), knows); w.Code != 200 || w.Body.String() != authorization {
		t.Errorf("%d %q", w.Code, w.Body)
	}
}

func TestOnlyAKeyAuthorizationGetsThrough(t *testing.T) {
	w := relay(t, token, answers(200, "<html>"), answers(200, authorization+"<script>"), answers(200, "x"+authorization), answers(404, authorization))
	if to := w.Header().Get("Location"); w.Code != 308 || to != "https://shop.example.com"+acmerelay.Path+token {
		t.Errorf("%d to %q: %q", w.Code, to, w.Body)
	}
}

func TestOtherPathsReachNoPeer(t *testing.T) {
	for _, path := range []string{"", "short", token + "/../../admin", token + "%3Fx"} {
		if w := relay(t, path, func(http.ResponseWriter, *http.Request) { t.Errorf("%q was passed on", path) }); w.Code != 404 {
			t.Errorf("%q: %d", path, w.Code)
		}
	}
}

// routers are one that hangs, and one that names edges unless it is down.
type routers struct {
	edges atomic.Pointer[[]*routerv1.AcmeEdge] // nil while it is down
	calls atomic.Int32
	file  string // of the edge that follows them
}

var (
	joined = &routerv1.AcmeEdge{Name: "a1", Address: "10.0.0.1:80", Joined: true}
	other  = &routerv1.AcmeEdge{Name: "b1", Address: "10.0.0.2:80"}
)

func (r *routers) name(edges ...*routerv1.AcmeEdge) { r.edges.Store(&edges) }

func (r *routers) start(t *testing.T, names []string) (want func(addresses ...string)) {
	peers := acmerelay.OpenPeers(acmerelay.PeersConfig{
		File:    r.file,
		Logger:  slog.New(slog.DiscardHandler),
		Names:   names,
		Routers: func() []string { return []string{"hangs", "answers"} },
		Exchange: func(ctx context.Context, router string) ([]*routerv1.AcmeEdge, error) {
			edges := r.edges.Load()
			if router == "hangs" || edges == nil {
				<-ctx.Done()
				return nil, errors.New("no answer")
			}
			r.calls.Add(1)
			return *edges, nil
		},
	})
	var running sync.WaitGroup
	running.Go(func() { _ = peers.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return func(addresses ...string) {
		t.Helper()
		if got := peers.List(t.Context()); !slices.Equal(got, addresses) {
			t.Errorf("peers are %q, want %q", got, addresses)
		}
	}
}

func TestOnlyJoinedOrNamedEdgesArePeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r routers
		r.name(joined, other)
		r.start(t, nil)(joined.Address)
		r.start(t, []string{"b1"})(other.Address)
		r.start(t, []string{})()
	})
}

func TestPeersFollowTheRoutersAndOutliveThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r routers
		r.name()
		want := r.start(t, nil)
		time.Sleep(5 * time.Second)
		r.name(joined)
		for range 100 {
			want(joined.Address)
		}
		if calls := r.calls.Load(); calls != 2 {
			t.Errorf("%d calls", calls)
		}
		r.name() // the router has restarted
		time.Sleep(time.Minute)
		want(joined.Address)
		r.edges.Store(nil)
		time.Sleep(time.Hour)
		want(joined.Address)
		r.name()
		time.Sleep(time.Minute)
		want()
	})
}

func TestPeersOutliveARestartWithoutRouters(t *testing.T) {
	file := filepath.Join(t.TempDir(), "peers")
	run := func(test func(*testing.T, *routers)) {
		synctest.Test(t, func(t *testing.T) { test(t, &routers{file: file}) })
	}
	run(func(t *testing.T, r *routers) {
		r.name(joined)
		r.start(t, nil)(joined.Address)
	})
	run(func(t *testing.T, r *routers) {
		want := r.start(t, nil)
		time.Sleep(time.Hour)
		want(joined.Address)
	})
	run(func(t *testing.T, r *routers) { r.start(t, []string{"b1"})() }) // the user has ended the trust
	if err := os.WriteFile(file, []byte("[null, {"), 0o600); err != nil {
		t.Fatal(err)
	}
	run(func(t *testing.T, r *routers) {
		r.name(joined)
		r.start(t, nil)(joined.Address)
	})
}

func TestOneEdgeCannotKeepOthersOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var edges []*routerv1.AcmeEdge
		var addresses []string
		for i := range 100 {
			edges = append(edges, &routerv1.AcmeEdge{Name: "a0", Address: fmt.Sprintf("10.0.0.0:%03d", i), Joined: true})
			addresses = append(addresses, edges[i].Address)
		}
		var r routers
		r.name(append(edges, joined)...)
		r.start(t, nil)(append(addresses[:16], joined.Address)...)
	})
}
