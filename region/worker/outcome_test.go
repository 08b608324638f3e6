package worker_test

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/nodetest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

const (
	secretURL    = "http://admin:secret@192.0.2.1/up?key=secret"
	consulOutput = "HTTP GET " + secretURL + ": 503 Service Unavailable Output: secret body"
)

func TestSecretsOfChecksStayOnTheirHost(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "secret body", http.StatusServiceUnavailable)
	}))
	defer server.Close()
	at := server.Listener.Addr().(*net.TCPAddr)
	checked := func(id string, port int, c check.Check) worker.Machine {
		c.Timeout = time.Minute
		return with(web(id, port), func(m *worker.Machine) { m.Check = c })
	}
	from := (&source{name: "test"}).set(
		checked("http", at.Port, check.Check{Kind: check.HTTP, Path: "/up?key=secret"}),
		checked("passes", 1, check.Check{Kind: check.Command, Command: "echo secret"}),
		checked("command", 2, check.Check{Kind: check.Command, Command: "echo secret file: Permission denied; exit 1"}),
		checked("invalid", 3, check.Check{Kind: check.HTTP, Path: strings.TrimPrefix(secretURL, "http:")}),
		worker.Machine{ID: "consul", App: "web", Health: worker.Failing, Result: secretURL + " fails", Output: consulOutput},
		worker.Machine{ID: "pending", App: "web", Health: worker.Pending, Result: secretURL + " has no result yet"},
		worker.Machine{ID: "wrong", Err: errors.New("want quotes around " + secretURL)},
	).Source()
	from.Verify = true // so that rows have their checks
	var log strings.Builder
	node := nodetest.New()
	daemon, stop := run(t, worker.Config{Node: node, Sources: []worker.Source{from}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	for id, want := range map[string]string{
		"http":    fmt.Sprintf("HTTP 503: at %v/up", at),
		"passes":  "exit status 0: ",
		"command": "exit status 1: permission denied",
		"consul":  "http://…@192.0.2.1/up?… fails: HTTP 503",
	} {
		exectest.Poll{Within: time.Minute, Every: 20 * time.Millisecond}.Until(t, id+" has the result "+want, func() error {
			if got := trait.Of(node.Rows()[id].GetMetadata()); got.Result+": "+got.Output != want {
				return fmt.Errorf("got %+v", got)
			}
			return nil
		})
	}
	stop()
	if sent := fmt.Sprint(node.Rows(), problems(daemon)); strings.Contains(sent, "secret") || len(daemon.Problems()) != 2 {
		t.Errorf("the node got %s", sent)
	}
	for _, detail := range []string{"secret body", "secret file"} {
		if !strings.Contains(log.String(), detail) {
			t.Errorf("the log lacks %q:\n%s", detail, &log)
		}
	}
}

func TestRowsOfThePreviousReleaseLoseTheirSecretsOnce(t *testing.T) {
	for old, want := range map[string]string{
		consulOutput:                               "HTTP 503",
		"at 192.0.2.1:80/up?key=secret":            "at 192.0.2.1:80/up",
		"at [2001:db8::1]:80 tls: secret is wrong": "at [2001:db8::1]:80 TLS error",
		"secret": "",
	} {
		play(t, func(s *scene) {
			metadata, _ := trait.Set("", trait.Traits{Source: "test", Result: "up fails", Output: old})
			row := &regionv1.Machine{
				Id: "a", App: "web", Metadata: metadata,
				State: regionv1.MachineState_MACHINE_STATE_STARTED, Health: regionv1.HealthStatus_HEALTH_STATUS_FAILING,
			}
			if _, err := s.node.Publish(s.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{row}}); err != nil {
				s.Fatal(err)
			}
			from := &source{name: "test", err: errors.New("it is down")}
			s.start(from.Source())
			s.has("a started failing up fails")
			if got := trait.Of(s.node.Rows()["a"].GetMetadata()).Output; got != want {
				s.Errorf("%q became %q, want %q", old, got, want)
			}
			if n := s.writes(func() { s.start() }); n != 0 {
				s.Errorf("%q: a restart wrote %d rows", want, n)
			}
		})
	}
}
