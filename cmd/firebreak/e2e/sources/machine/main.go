// Command machine is the server that the tests of sources run as a machine.
//
//	machine -listen ADDRESS -name NAME
//	machine -probe URL                  exit with 0 if the URL answers 200, for a HEALTHCHECK
//
// It serves these paths:
//
//	/healthz    200, or 503 while it fails or stops
//	/fail       makes /healthz fail
//	/pass       makes /healthz pass
//	/lag        time from the first passing check after /pass to the next request of a user
//	all others  are requests of users; the answer has the name in a header, and the request's body
//
// After SIGTERM it serves for two seconds, as the guides advise, and then until users have sent
// nothing for half a second. It exits with 0.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

const (
	grace      = 2 * time.Second
	quiet      = 500 * time.Millisecond
	stopWithin = 8 * time.Second // less than Docker waits before it kills
)

func main() {
	listen := flag.String("listen", ":8080", "address to serve at")
	name := flag.String("name", "", "name in the header X-Machine")
	probe := flag.String("probe", "", "URL to ask, instead of serving")
	flag.Parse()
	if *probe != "" {
		if resp, err := http.Get(*probe); err != nil || resp.StatusCode != http.StatusOK {
			os.Exit(1)
		}
		return
	}
	told, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	m := &machine{name: *name, requests: make(chan struct{}, 1), stopping: func() bool { return told.Err() != nil }}
	server := &http.Server{Addr: *listen, Handler: m}
	go func() {
		if err := server.ListenAndServe(); err != http.ErrServerClosed {
			log.Fatal(err)
		}
	}()
	<-told.Done()
	m.drain()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = server.Shutdown(ctx) // a connection without a request may stay open
}

type machine struct {
	name     string
	stopping func() bool
	requests chan struct{} // has a value after a user's request

	mu      sync.Mutex
	failing bool
	passed  time.Time     // of the first passing check since /pass
	lag     time.Duration // zero until a user's request has followed that check
}

func (m *machine) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(io.LimitReader(r.Body, 1<<10)) // the client compares it
	m.mu.Lock()
	defer m.mu.Unlock()
	switch r.URL.Path {
	case "/healthz":
		if m.failing || m.stopping() {
			w.WriteHeader(http.StatusServiceUnavailable)
		} else if m.passed.IsZero() {
			m.passed = time.Now()
		}
	case "/fail", "/pass":
		m.failing, m.passed, m.lag = r.URL.Path == "/fail", time.Time{}, 0
	case "/lag":
		fmt.Fprint(w, m.lag)
	default:
		if m.lag == 0 && !m.passed.IsZero() {
			m.lag = time.Since(m.passed)
		}
		select {
		case m.requests <- struct{}{}:
		default:
		}
		w.Header().Set("X-Machine", m.name)
		_, _ = w.Write(body) // fails if the client has gone
	}
}

// drain returns once users send no more requests.
func (m *machine) drain() {
	limit := time.After(stopWithin)
	<-time.After(grace - quiet)
	for {
		select {
		case <-m.requests:
		case <-time.After(quiet):
			return
		case <-limit:
			return
		}
	}
}
