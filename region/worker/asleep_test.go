package worker_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

func sleeping(m worker.Machine) worker.Machine {
	m.State = worker.Asleep
	return m
}

func (s *scene) sleeps(id string, want bool) {
	s.Helper()
	synctest.Wait()
	if row := s.node.Rows()[id]; claim.Sleeps(row) != want {
		s.Errorf("want it asleep: %v; the node has %v", want, row)
	}
}

func TestASleepingMachineIsNotCheckedAndStartsAnewWhenItWakes(t *testing.T) {
	play(t, func(s *scene) {
		a := web("a", 80)
		from := (&source{name: "test"}).set(a)
		s.start(from.Source())
		from.set(with(sleeping(a), func(m *worker.Machine) {
			m.Addresses = nil
			m.Check = check.Check{Kind: check.TCP}
		}))
		s.sleeps("a", true)
		n := s.writes(func() {
			time.Sleep(time.Hour)
			s.start()
		})
		if n != 0 {
			t.Errorf("%d writes in an hour and a restart", n)
		}
		s.has("a stopping")
		s.reports("")
		from.set(withHealth(a, worker.Pending))
		s.has("a starting")
		from.set(a)
		s.has("a started")
		from.set(with(a, func(m *worker.Machine) { m.State = worker.Stopping }))
		s.sleeps("a", false)
	})
}

func TestASleepingMachineHoldsNoPortUntilItWakes(t *testing.T) {
	play(t, func(s *scene) {
		own := (&source{name: "own"}).set()
		agent := (&source{name: "agent"}).set(udp("awake", "blog", 1), sleeping(udp("idle", "shop", 2)))
		s.start(own.verified(), agent.verified())
		agent.fail(errors.New("it restarts"))
		synctest.Wait()
		own.set(sleeping(udp("a", "api", 1)), udp("b", "api", 2))
		time.Sleep(10 * time.Second)
		s.has("a stopping, awake started, b started, idle stopping")
		own.set(udp("a", "api", 1), udp("b", "api", 2))
		time.Sleep(10 * time.Second)
		s.has("a started, b started, idle stopping")
	})
}
