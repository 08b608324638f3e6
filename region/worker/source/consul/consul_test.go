package consul

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
)

// The tests with the real Consul are in cmd/firebreak/e2e/traffic/sources. These here need an exact order.

// state is what an agent has at one moment: the ids of its services. Each has a failing check.
type state []string

// scripted returns a source whose agent is in the next state at each request for a list. It stays
// in the last one.
func scripted(t *testing.T, states ...state) worker.Source {
	var mu sync.Mutex
	return serve(t, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if !strings.HasPrefix(r.URL.Path, "/v1/agent/") {
			w.WriteHeader(http.StatusInternalServerError)
		}
		answer := map[string]any{}
		if path := r.URL.Path; path == servicesPath || path == checksPath {
			for _, id := range states[0] {
				answer[id] = map[string]string{"Service": id, "ServiceID": id, "Status": "critical", "Output": "down"}
			}
			states = states[min(1, len(states)-1):]
		}
		_ = json.NewEncoder(w).Encode(answer)
	})
}

// serve returns a source whose agent never restarts. A blocking query keeps one connection open,
// because net/http may replace the others on a busy host.
func serve(t *testing.T, handler http.HandlerFunc) worker.Source {
	blocks := make(chan struct{})
	s, _ := open(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/block" {
			handler(w, r)
		} else if r.URL.Query().Has("index") {
			close(blocks)
			<-r.Context().Done()
		}
	})
	var query sync.WaitGroup
	t.Cleanup(query.Wait)
	query.Go(func() { _ = s.agent.Follow(t.Context(), "/block", func([]byte) error { return nil }) })
	<-blocks
	return worker.Source{List: s.list, Watch: s.watch}
}

func open(t *testing.T, handler http.HandlerFunc) (*source, *httptest.Server) {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	client, err := agent.New(program, agent.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	return &source{agent: client}, server
}

// failing lists the source, and returns the ids. All machines must fail.
func failing(t *testing.T, source worker.Source) (ids string) {
	t.Helper()
	machines, err := source.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range machines {
		if errors.Is(m.Err, worker.ErrDisabled) {
			continue
		}
		if ids += m.ID; m.Health != worker.Failing {
			t.Errorf("%s has lost its check", m.ID)
		}
	}
	return ids
}

func TestAServiceThatComesOrGoesDuringAListIsLeftOut(t *testing.T) {
	a, ab := state{"a", "consul"}, state{"a", "b"}
	for _, states := range [][]state{{ab, a, a}, {ab, ab, a}, {a, a, ab}, {a, ab, ab}} {
		if got := failing(t, scripted(t, states...)); got != "a" {
			t.Errorf("%v: the machines are %q", states, got)
		}
	}
}

func TestARemovalIsConfirmed(t *testing.T) {
	none, a, ab := state{}, state{"a"}, state{"a", "b"}
	source := scripted(t,
		ab, ab, ab,
		none, none, none, a, a, a, ab, ab, ab, // a reload
		a) // a removal
	for i, want := range []string{"ab", "ab", "a"} {
		if got := failing(t, source); got != want {
			t.Errorf("list %d has %q, want %q", i, got, want)
		}
	}
}

func TestAStalledReloadRemovesNothing(t *testing.T) {
	for _, c := range []struct{ all, during state }{
		{state{"a"}, nil},
		{state{"a", "b"}, nil},
		{state{"a", "b", "c"}, state{"a"}},
	} {
		read := []state{c.all, c.all, c.all}
		source := scripted(t, slices.Concat(read, slices.Repeat([]state{c.during}, 4*len(read)), read)...)
		if before, during := failing(t, source), failing(t, source); during != before {
			t.Errorf("%v: the machines are %q", c, during)
		}
	}
}

func TestTheRemovalOfAllServicesIsBelievedInTheEnd(t *testing.T) {
	ab := state{"a", "b"}
	source := scripted(t, ab, ab, ab, nil)
	if before, after := failing(t, source), failing(t, source); before != "ab" || after != "" {
		t.Errorf("the machines are %q, and then %q", before, after)
	}
}

// restartable returns a source, and a function that restarts its agent with other services. Each
// service has a script check with the given status, and without output.
func restartable(t *testing.T) (_ *source, restart func(status string, ids ...string)) {
	var answer atomic.Value
	s, server := open(t, func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(answer.Load())
	})
	return s, func(status string, ids ...string) {
		next := map[string]any{}
		for _, id := range ids {
			next[id] = map[string]string{"Service": id, "ServiceID": id, "CheckID": id, "Type": "script", "Status": status}
		}
		answer.Store(next)
		server.CloseClientConnections()
	}
}

func TestARestartBetweenTwoRequestsIsNoticed(t *testing.T) {
	source, restart := restartable(t)
	for i, step := range []struct {
		status string
		ids    []string
		err    error
		want   []worker.Health
	}{
		{"passing", []string{"a", "b"}, nil, []worker.Health{worker.Passing, worker.Passing}},
		{"critical", []string{"a", "b"}, nil, []worker.Health{worker.Pending, worker.Pending}},
		{"passing", []string{"a"}, errRestarted, nil},
		{"passing", []string{"a"}, nil, []worker.Health{worker.Passing}}, // one error is enough
	} {
		restart(step.status, step.ids...)
		machines, err := source.list(t.Context())
		var got []worker.Health
		for _, m := range machines {
			got = append(got, m.Health)
		}
		if !errors.Is(err, step.err) || !slices.Equal(got, step.want) {
			t.Errorf("step %d: got %v, %v; want %v, %v", i, got, err, step.want, step.err)
		}
	}
}

func TestReconnectsDoNotExtendTheGraceOfACheck(t *testing.T) {
	source, restart := restartable(t)
	health := func(status string) worker.Health {
		restart(status, "a")
		machines, err := source.list(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return machines[0].Health
	}
	health("passing")
	during := health("critical")
	source.judge.back = source.judge.back.Add(-grace)
	if after := health("critical"); during != worker.Pending || after != worker.Failing {
		t.Errorf("the machine is %v during the grace, and %v after it", during, after)
	}
}

func TestARestartThatEndedTheWatchIsNotReportedAgain(t *testing.T) {
	source, restart := restartable(t)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, ids := range [][]string{{"a", "b"}, {"a"}} {
		restart("passing", ids...)
		_ = source.watch(ended, func() {})
		if machines, err := source.list(t.Context()); err != nil || len(machines) != len(ids) {
			t.Errorf("%v: got %d machines, %v", ids, len(machines), err)
		}
	}
}

func TestTheWatchAsksForAnotherListAfterARemoval(t *testing.T) {
	a, ab := state{"a"}, state{"a", "b"}
	source := scripted(t,
		ab, ab, // the poll
		ab, ab, ab, // a list
		a, a, a, a, a, a, // a list during a slow reload
		ab)
	ctx, cancel := context.WithCancel(t.Context())
	var lists []string
	_ = source.Watch(ctx, func() { // only the poll calls it, because this agent has no catalog
		if lists = append(lists, failing(t, source)); len(lists) == 1 {
			lists = append(lists, failing(t, source))
		} else {
			cancel()
		}
	})
	if got := fmt.Sprintf("%q", lists); got != `["ab" "a" "ab"]` {
		t.Errorf("the lists were %s", got)
	}
}

func TestTheCatalogWakesTheWatch(t *testing.T) {
	for _, path := range []string{"/v1/catalog/node/n1", "/v1/health/node/n1"} {
		source := serve(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/v1/agent/self":
				fmt.Fprint(w, `{"Config": {"NodeName": "n1"}}`)
			case r.URL.Path == path:
				fmt.Fprint(w, "[]")
			case strings.HasPrefix(r.URL.Path, "/v1/agent/"):
				<-r.Context().Done()
			default:
				http.Error(w, "No known Consul servers", http.StatusInternalServerError)
			}
		})
		ctx, cancel := context.WithCancel(t.Context())
		if err := source.Watch(ctx, cancel); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestACheckWithoutOutputIsPendingOnlyIfItMayNotHaveRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var j judge
		for i, step := range []struct {
			after             time.Duration
			kind, status      string
			wasAway, noOutput bool
			want              worker.Health
		}{
			{0, "http", "critical", false, false, worker.Pending},
			{0, "http", "critical", false, true, worker.Failing},
			{0, "script", "critical", false, false, worker.Failing},
			{0, "script", "critical", true, false, worker.Pending},
			{grace - 1, "script", "critical", false, false, worker.Pending},
			{1, "script", "critical", false, false, worker.Failing},
			{0, "ttl", "critical", true, false, worker.Pending},
			{0, "ttl", "passing", false, false, worker.Passing},
			{0, "ttl", "critical", false, false, worker.Failing},
		} {
			time.Sleep(step.after)
			c := check{CheckID: "c", Type: step.kind, Status: step.status}
			j.observe(map[string]check{"c": c}, step.wasAway, step.noOutput)
			if got := j.health(c); got != step.want {
				t.Errorf("step %d: got %v, want %v", i, got, step.want)
			}
		}
	})
}

func FuzzAnyAnswersGiveRegistrations(f *testing.F) {
	f.Add(`{"a": {"Service": "web", "Port": 80, "Weights": {"Passing": 3}}, "b": null}`,
		`{"x": {"ServiceID": "a", "Status": "warning"}, "y": {"CheckID": "_node_maintenance"}}`)
	f.Fuzz(func(t *testing.T, services, checks string) {
		var now snapshot
		if json.Unmarshal([]byte(services), &now.services) != nil ||
			json.Unmarshal([]byte(checks), &now.checks) != nil {
			return
		}
		if got := new(source).registrations(now, ""); len(got) > len(now.services) {
			t.Errorf("%d services give %d registrations", len(now.services), len(got))
		}
	})
}
