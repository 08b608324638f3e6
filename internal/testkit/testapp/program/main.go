// Command program is the test machine that runs as a process or a container of its own.
//
//	machine -app APP -region REGION -id ID
//	machine -probe URL                      exit with 0 if the URL answers 200, for a HEALTHCHECK
//
// It serves these paths:
//
//	/healthz    200, or 503 while it fails or stops
//	/fail       makes /healthz fail
//	/pass       makes /healthz pass
//	/lag        time from the first passing check after /pass to the next request of a user
//	/hold       keeps it serving after SIGTERM, until /exit
//	/exit       ends that
//	/slow       is a request of a user that takes ?for=DURATION; with &early, its header is sent at once
//	all others  are requests of users
//
// An answer to a user identifies the machine to package judge. Its body is a copy of the request's
// body, or the machine's identity if the request has none.
//
// After SIGTERM it serves for two seconds, as the guides advise, and then until users have sent
// nothing for half a second, but no longer than -drain. It exits with 0. Those times are too short on
// a busy host, so a test that runs there uses /hold.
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
	"sync/atomic"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

const (
	grace = 2 * time.Second
	quiet = 500 * time.Millisecond
)

func main() {
	listen := flag.String("listen", ":8080", "address to serve at")
	hostname, _ := os.Hostname() // in a container, this is the container's id
	app := flag.String("app", "web", "the machine's app")
	region := flag.String("region", "iad", "the machine's region")
	worker := flag.String("worker", "iad-1", "the machine's host")
	id := flag.String("id", hostname, "the machine's id")
	status := flag.Int("status", http.StatusOK, "status of the answers to users")
	every := flag.Int64("every", 1, "give -status only to each Nth request of users, and 200 to the others")
	delay := flag.Duration("delay", 0, "time before each answer to a user")
	finish := flag.Duration("finish", time.Second, "time for open requests after the port has closed")
	drain := flag.Duration("drain", 8*time.Second, "longest time to serve after SIGTERM; Docker kills after 10s")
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
	m := &machine{
		identity: judge.Machine{App: fleet.App(*app), Region: fleet.Region(*region), Worker: fleet.Worker(*worker), ID: fleet.MachineID(*id)},
		status:   *status,
		every:    *every,
		delay:    *delay,
		requests: make(chan struct{}, 1),
		exit:     make(chan struct{}, 1),
		stopping: func() bool { return told.Err() != nil },
	}
	server := &http.Server{Addr: *listen, Handler: m}
	go func() {
		if err := server.ListenAndServe(); err != http.ErrServerClosed {
			log.Fatal(err)
		}
	}()
	<-told.Done()
	if m.held.Load() {
		<-m.exit
	} else {
		m.drain(*drain)
	}
	ctx, cancel := context.WithTimeout(context.Background(), *finish)
	defer cancel()
	_ = server.Shutdown(ctx) // a connection without a request may stay open
}

type machine struct {
	identity judge.Machine
	status   int
	every    int64
	delay    time.Duration
	served   atomic.Int64
	stopping func() bool
	requests chan struct{} // has a value after a user's request
	held     atomic.Bool
	exit     chan struct{} // has a value after /exit

	mu      sync.Mutex
	failing bool
	passed  time.Time     // of the first passing check since /pass
	lag     time.Duration // zero until a user's request has followed that check
}

func (m *machine) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(io.LimitReader(r.Body, 1<<10)) // the client compares it
	if m.control(w, r) {
		return
	}
	wakeup.Send(m.requests)
	if len(body) == 0 {
		body = fmt.Appendln(nil, m.identity.App, m.identity)
	}
	m.identity.Identify(w.Header())
	if m.served.Add(1)%m.every == 0 {
		w.WriteHeader(m.status)
	}
	delay := m.delay
	if r.URL.Path == "/slow" {
		delay, _ = time.ParseDuration(r.URL.Query().Get("for")) // the test notices a quick answer
		if r.URL.Query().Has("early") {
			_ = http.NewResponseController(w).Flush() // fails if the client has gone
		}
	}
	<-time.After(delay)
	_, _ = w.Write(body) // fails if the client has gone
}

// control answers a request, unless it is a user's.
func (m *machine) control(w http.ResponseWriter, r *http.Request) bool {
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
	case "/hold":
		m.held.Store(true)
	case "/exit":
		wakeup.Send(m.exit)
	case "/lag":
		fmt.Fprint(w, m.lag)
	default:
		if m.lag == 0 && !m.passed.IsZero() {
			m.lag = time.Since(m.passed)
		}
		return false
	}
	return true
}

// drain returns once users send no more requests.
func (m *machine) drain(within time.Duration) {
	limit := time.After(within)
	<-time.After(min(within, grace-quiet))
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
