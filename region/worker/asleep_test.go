package worker_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
	"github.com/firebreak-dev/firebreak/region/worker/source/files"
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

func TestTheGuardHoldsAwakeAndSleepingMachines(t *testing.T) {
	list := func(awake, asleep int) (out []worker.Machine) {
		for i := range awake {
			out = append(out, udp(fmt.Sprint("awake", i), "web", 1000+i)) // so that its port is not tried
		}
		for i := range asleep {
			out = append(out, sleeping(web(fmt.Sprint("asleep", i), 80)))
		}
		return out
	}
	for name, test := range map[string]struct {
		next        []worker.Machine
		interrupted bool
		rows        int
	}{
		"it forgets the awake ones":   {list(0, 50), true, 62},
		"it forgets all":              {nil, true, 62},
		"it removes some that sleep":  {list(12, 30), true, 42},
		"it removes all, and is well": {nil, false, 0},
	} {
		play(t, func(s *scene) {
			from := (&source{name: "test"}).set(list(12, 50)...)
			s.start(from.Source())
			if test.interrupted {
				s.stop()
			}
			from.set(test.next...)
			if test.interrupted {
				s.start()
			}
			time.Sleep(2 * time.Minute)
			synctest.Wait()
			if got := len(s.node.Rows()); got != test.rows {
				s.Errorf("%s: %d rows, want %d", name, got, test.rows)
			}
			if test.rows > 0 {
				s.sleeps("asleep0", true)
			}
		})
	}
}

func TestFallingAsleepAndWakingNeverWait(t *testing.T) {
	play(t, func(s *scene) {
		from := (&source{name: "test"}).set()
		s.start(from.Source())
		for port := range 10 { // uses up its writes
			from.set(web("a", 71+port))
			synctest.Wait()
		}
		a := web("a", 80)
		for range 20 {
			from.set(with(a, func(m *worker.Machine) { m.State = worker.Stopping }))
			s.has("a stopping")
			from.set(sleeping(a))
			s.sleeps("a", true)
			from.set(withHealth(a, worker.Pending))
			s.has("a starting")
			from.set(a)
			s.has("a started")
		}
		s.reports("")
		from.set(with(a, func(m *worker.Machine) { m.State = worker.Starting }))
		s.has("a starting")
		from.set(a)
		s.has("a starting") // a crash loop still waits
	})
}

func TestAServiceFilePutsItsMachineToSleep(t *testing.T) {
	dir := t.TempDir()
	from, err := files.New(files.Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	from.Watch = nil // each start reads the directory
	play(t, func(s *scene) {
		for _, state := range []string{"asleep", "stopping", "asleep", "running"} {
			text := fmt.Sprintf("protocol = 'udp'\nport = 80\nstate = %q", state)
			if err := os.WriteFile(filepath.Join(dir, "web.toml"), []byte(text), 0o600); err != nil {
				s.Fatal(err)
			}
			s.start(from)
			s.reports("")
			if len(s.node.Rows()) != 1 {
				s.Errorf("%s: the node has %v", state, s.node.Rows())
			}
			for id := range s.node.Rows() {
				s.sleeps(id, state == "asleep")
			}
		}
	})
}
