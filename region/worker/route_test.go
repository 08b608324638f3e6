package worker_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

func routed(routes ...string) worker.Machine {
	return with(web("a", 80), func(m *worker.Machine) { m.Routes = routes })
}

func (s *scene) hasRoutes(want string) {
	s.Helper()
	synctest.Wait()
	row := s.node.Rows()["a"]
	if got := strings.Join(trait.Routes(row.GetMetadata()), " "); got != want || row == nil {
		s.Errorf("the row is %v, want the routes %q", row, want)
	}
}

func TestABadRouteCostsOnlyItself(t *testing.T) {
	play(t, func(s *scene) {
		from := (&source{name: "test"}).set(routed("A.example", "b.example:80", "c.example=admin"))
		s.start(from.Source())
		time.Sleep(time.Minute) // an unchanged list keeps the alarm
		s.has("a started")
		s.hasRoutes("a.example")
		s.reports(`a route of the machine is not usable: a: route "b.example:80": leave out the scheme and the port`)
		s.reports("as in c.example=SERVICE")
		from.set(routed("A.example", "b.example", "c.example=http"))
		s.hasRoutes("a.example b.example c.example")
		s.reports("")
		from.set(routed())
		s.hasRoutes("")
	})
}

func TestAMachineHasItsRoutesInEveryStateAndWithoutItsSource(t *testing.T) {
	play(t, func(s *scene) {
		from := &source{name: "test"}
		s.start(from.Source())
		m := routed("a.example")
		for _, m.State = range []worker.State{worker.Starting, worker.Running, worker.Terminating, worker.Stopping, worker.Running} {
			from.set(m)
			s.hasRoutes("a.example")
		}
		if n := s.writes(func() { s.start() }); n != 0 {
			s.Errorf("a restart wrote %d rows", n)
		}
		from.fail(fmt.Errorf("down"))
		s.start()
		time.Sleep(5 * time.Minute)
		s.hasRoutes("a.example")
	})
}

func TestRoutesThatDoNotFitIntoTheMetadataAreDropped(t *testing.T) {
	play(t, func(s *scene) {
		m := routed()
		for i := range 100 {
			m.Routes = append(m.Routes, fmt.Sprintf("a.example/%0199d", i))
		}
		s.start((&source{name: "test"}).set(m).Source())
		s.hasRoutes(strings.Join(m.Routes[:73], " "))
		s.reports("do not fit")
	})
}

func TestMetadataOfASourceSetsNoRoute(t *testing.T) {
	play(t, func(s *scene) {
		m := routed()
		m.Metadata = `{"firebreak": {"routes": ["a.example"], "Routes": ["b.example"]}}`
		s.start((&source{name: "test"}).set(m).Source())
		s.hasRoutes("")
	})
}

func TestADoubtfulProtocolOrHostOnlyWarns(t *testing.T) {
	for _, c := range []struct {
		route, protocol string
		check           check.Kind
		want            string
	}{
		{"", "htpp", "", "change it to http"},
		{"", "postgres", "", ""},
		{"wiki", "", "", "the host name has no dot"},
		{"wiki. localhost/a", "", "", ""},
		{"", "", check.HTTPS, ""}, // a proxy may pass TLS through
		{"a.example", "", check.HTTPS, "set the protocol to https"},
		{"a.example", "https", check.HTTP, "change the check to https"},
		{"a.example", "https", check.HTTPS, ""},
		{"a.example", "tcp", check.GRPC, "set the protocol to h2c"},
		{"a.example", "h2c", check.GRPC, ""},
		{"a.example", "http", check.GRPC, ""},
	} {
		m := routed(strings.Fields(c.route)...)
		m.Services[0].Protocol = c.protocol
		m.Check.Kind = c.check
		got := worker.Validate(worker.Source{Name: "test"}, []worker.Machine{m}, "")
		if !strings.Contains(fmt.Sprint(got), c.want) || len(got) > 0 && (c.want == "" || got[0].Kind != worker.Ignored) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestTheGuardDoesNotHoldADisabledMachine(t *testing.T) {
	play(t, func(s *scene) {
		from := (&source{name: "test"}).set(web("a", 80), web("b", 81), web("forgotten", 82))
		s.start(from.Source())
		s.stop()
		disabled := []worker.Machine{{ID: "a", Err: worker.ErrDisabled}, {ID: "b", Err: fmt.Errorf("%w: opt in", worker.ErrDisabled)}}
		from.set(disabled...)
		s.start()
		s.has("forgotten started")
		from.set(web("b", 81), web("forgotten", 82))
		s.has("b started, forgotten started")
		from.set(append(disabled, web("forgotten", 82))...)
		s.reports("b: it is disabled: opt in")
		time.Sleep(time.Minute)
		s.reports("")
	})
}
