package poolstream_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/pooltest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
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
	result := begin(t.Context(), e.Alive)
	first := p.NextCheck()
	p.Answer(first, "table\nis broken")
	wantFailure(t, result, `proxy "p1": table is broken`)

	result = begin(t.Context(), e.Alive)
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
	result := begin(t.Context(), e.Alive)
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
	result := begin(ctx, e.Alive)
	check := p.NextCheck()
	check.Id += 100 // no such check was sent
	p.Answer(check, "")
	if err := e.Loaded(t.Context()); err == nil || !strings.Contains(err.Error(), `"p1" does not take its updates`) {
		t.Errorf("Loaded: %v", err)
	}
	cancel()
	wantFailure(t, result, context.Canceled.Error())
}

func TestACanaryThatCrashesFailsTheCheckAndIsThenForgotten(t *testing.T) {
	t.Parallel()
	e, p := canary(t)
	result := begin(t.Context(), e.Alive)
	p.NextCheck()
	p.Disconnect()
	wantFailure(t, result, "may have crashed")
	routertest.Eventually(t, false, e.HasClients)
	wantPass(t, begin(t.Context(), e.Alive))
}

func TestACanaryThatSaysGoodbyeFailsNothing(t *testing.T) {
	t.Parallel()
	e, p := canary(t)
	result := begin(t.Context(), e.Alive)
	p.NextCheck()
	if err := p.Stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	wantPass(t, result)
	if _, err := p.Stream.Recv(); !errors.Is(err, io.EOF) {
		t.Errorf("the stream ended with %v", err)
	}
}
