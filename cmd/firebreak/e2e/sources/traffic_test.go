package sources

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/proxy"
)

// users send requests through one proxy until the test ends. Every other one is a POST, which no
// proxy repeats once a machine may have it.
type users struct {
	kind    proxy.Kind
	address string

	mu      sync.Mutex
	answers []string // the machines that have answered since the last reset, in order
	total   int
	failed  error // of the first request that failed
}

// startUsers waits until the proxy routes the app, and then sends a request after each pause.
func (w *world) startUsers(host *proxy.Host, kind proxy.Kind, pause time.Duration) *users {
	u := &users{kind: kind, address: host.Addr(kind)}
	w.until(string(kind)+" routes the app", func() error {
		_, err := u.send(0)
		return err
	})
	var running sync.WaitGroup
	running.Go(func() { u.run(w.t.Context(), pause) })
	w.t.Cleanup(running.Wait)
	return u
}

func (u *users) run(ctx context.Context, pause time.Duration) {
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		machine, err := u.send(i)
		u.mu.Lock()
		u.total++
		u.answers = append(u.answers, machine)
		if err != nil && u.failed == nil {
			u.failed = fmt.Errorf("request %d through %s: %w", i, u.kind, err)
		}
		u.mu.Unlock()
		<-tick.C
	}
}

// send sends the request with the number i, and returns the machine that has answered.
func (u *users) send(i int) (string, error) {
	method, body := http.MethodGet, ""
	if i%2 == 1 {
		method, body = http.MethodPost, "an order"
	}
	req, err := http.NewRequest(method, "http://"+u.address, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Host = app + ".example.com"
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode != http.StatusOK || string(text) != body) {
		err = fmt.Errorf("%s: status %d: %.100q", method, resp.StatusCode, text)
	}
	return resp.Header.Get("X-Machine"), err
}

func (u *users) reset() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.answers = nil
}

// latest returns the sorted names in the last n answers, or nil if there are fewer, and the first
// failure of all.
func (u *users) latest(n int) (machines []string, failed error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	seen := map[string]bool{}
	for i := len(u.answers) - n; i >= 0 && i < len(u.answers); i++ {
		seen[u.answers[i]] = true
	}
	return slices.Sorted(maps.Keys(seen)), u.failed
}
