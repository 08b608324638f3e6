package poolstream_test

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/pooltest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// canary returns a connected canary that has the pool web.
func canary(t *testing.T) (*edge, *pooltest.Proxy) {
	r := routertest.Start(t)
	r.Set("web", healthy("iad", "a", "10.0.0.1"))
	e := start(t, r, catalog.Config{})
	p := pooltest.Connect(t, e.target, &request{Client: "p1", Canary: true, AddPools: []string{"web"}})
	await(p, "web", "10.0.0.1:80")
	return e, p
}

// begin runs a check in the background.
func begin(ctx context.Context, check func(context.Context) error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- check(ctx) }()
	return result
}

func (e *edge) alive(ctx context.Context) error {
	_, err := e.Alive(ctx, nil)
	return err
}

// try puts apps on trial, lets a canary answer, and returns its check and the apps that it has tested.
func (e *edge) try(p *pooltest.Proxy, apps ...string) (pools, tested string) {
	e.t.Helper()
	result := begin(e.t.Context(), func(ctx context.Context) error {
		set, err := e.Alive(ctx, apps)
		tested = strings.Join(slices.Sorted(maps.Keys(set)), " ")
		return err
	})
	check := p.NextCheck()
	p.Answer(check, "")
	wantPass(e.t, result)
	return strings.Join(check.GetPools(), " "), tested
}

func wantFailure(t *testing.T, result <-chan error, text string) {
	t.Helper()
	if err := routertest.Receive(t, result); err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %q", err, text)
	}
}

func wantPass(t *testing.T, result <-chan error) {
	t.Helper()
	if err := routertest.Receive(t, result); err != nil {
		t.Error(err)
	}
}

func TestACanarysAnswerDecidesTheCheck(t *testing.T) {
	t.Parallel()
	e, p := canary(t)
	await(e.follow("web"), "web", "10.0.0.1:80") // it is no canary, and never answers
	result := begin(t.Context(), e.alive)
	first := p.NextCheck()
	p.Answer(first, "table\nis broken")
	wantFailure(t, result, `proxy "p1": table is broken`)

	result = begin(t.Context(), e.alive)
	second := p.NextCheck()
	p.Answer(first, "again")
	p.Answer(second, "")
	wantPass(t, result)
}

func TestOneCanaryFailsTheCheckWhileAnotherIsSilent(t *testing.T) {
	t.Parallel()
	e, silent := canary(t)
	p := pooltest.Connect(t, e.target, &request{Client: "p2", Canary: true, AddPools: []string{"web"}})
	await(p, "web", "10.0.0.1:80")
	result := begin(t.Context(), e.alive)
	silent.NextCheck()
	p.Answer(p.NextCheck(), "broken")
	if err := p.Stream.CloseSend(); err != nil { // a goodbye takes no failure back
		t.Fatal(err)
	}
	wantFailure(t, result, `proxy "p2": broken`)
}

func TestASilentCanaryHangsTheCheck(t *testing.T) {
	t.Parallel()
	e, p := canary(t)
	ctx, cancel := context.WithCancel(t.Context())
	result := begin(ctx, e.alive)
	check := p.NextCheck()
	check.Id += 100 // no such check was sent
	p.Answer(check, "")
	if err := e.Loaded(t.Context()); err == nil || !strings.Contains(err.Error(), `"p1" does not take its updates`) {
		t.Errorf("Loaded: %v", err)
	}
	cancel()
	wantFailure(t, result, context.Canceled.Error())
}

func TestACanaryThatCrashesFailsTheChecksUntilItsCrashIsTaken(t *testing.T) {
	t.Parallel()
	e, p := canary(t)
	result := begin(t.Context(), e.alive)
	p.NextCheck()
	p.Disconnect()
	wantFailure(t, result, "may have crashed")
	routertest.Eventually(t, false, e.HasClients)
	wantFailure(t, begin(t.Context(), e.alive), "may have crashed")
	if e.TakeCrash() == nil || e.TakeCrash() != nil {
		t.Error("the crash must be taken once")
	}
	wantPass(t, begin(t.Context(), e.alive))
}

func TestACrashAfterTheAnswerFailsTheNextCheck(t *testing.T) {
	t.Parallel()
	e, p := canary(t)
	e.try(p, "web")
	p.Disconnect()
	wantFailure(t, begin(t.Context(), e.alive), "may have crashed")
}

func TestACanaryWithAFixedListTestsOnlyThat(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	r.Set("web", healthy("iad", "a", "10.0.0.1"))
	r.Set("api", healthy("iad", "b", "10.0.0.2"))
	e := start(t, r, catalog.Config{AllApps: true})
	await(e.follow("api"), "api", "10.0.0.2:80") // it is no canary
	p := pooltest.Connect(t, e.target, &request{Canary: true, AddPools: []string{"web"}})
	await(p, "web", "10.0.0.1:80")
	if pools, tested := e.try(p, "api", "web"); pools != "web" || tested != "web" || len(p.Pools) != 1 {
		t.Errorf("the check names %q and tests %q; the proxy has %v", pools, tested, p.Pools)
	}
}

func TestACanaryThatAddsPoolsLaterHasThoseOfATrialWhileItLasts(t *testing.T) {
	for name, first := range map[string][]string{"without a list": nil, "after a list": {"web"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := routertest.Start(t)
			r.Set("web", healthy("iad", "a", "10.0.0.1"))
			r.Set("api", healthy("iad", "b", "10.0.0.2", routertest.Serving(&regionv1.Service{Name: "http", Port: 80}, &regionv1.Service{Name: "admin", Port: 81})))
			e := start(t, r, catalog.Config{AllApps: true})
			routertest.Located(t, e.catalog, "api")
			p := pooltest.Connect(t, e.target, &request{Canary: true, AddPools: first})
			p.Send(&request{AddPools: []string{"web", "?api/admin"}})
			p.Until(func() bool { return p.Refused["?api/admin"] != "" && p.Pools["web"] != nil })
			if pools, tested := e.try(p, "api", "web"); pools != "?api/admin ?api/http web" || tested != "api web" {
				t.Errorf("the check names %q and tests %q", pools, tested)
			}
			admin := p.Pools["?api/admin"]
			if admin.String() != "10.0.0.2:81" || admin.Last.GetApp() != "?api/admin" || p.Pools["api"] != nil {
				t.Errorf("in the trial, the proxy has %v", p.Pools)
			}
			routertest.Eventually(t, 1, func() int {
				e.try(p)
				return len(p.Pools)
			})
		})
	}
}

func TestACanaryThatSaysGoodbyeFailsNothingAndTestsNothing(t *testing.T) {
	t.Parallel()
	e, p := canary(t)
	var tested map[string]bool
	result := begin(t.Context(), func(ctx context.Context) (err error) {
		tested, err = e.Alive(ctx, []string{"web"})
		return err
	})
	p.NextCheck()
	if err := p.Stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	wantPass(t, result)
	if crash := e.TakeCrash(); len(tested) > 0 || crash != nil {
		t.Errorf("tested %v, crash %v", tested, crash)
	}
	if _, err := p.Stream.Recv(); !errors.Is(err, io.EOF) {
		t.Errorf("the stream ended with %v", err)
	}
}
