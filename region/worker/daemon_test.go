package worker_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/nodetest"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// scene is a daemon with a node in memory, in virtual time.
type scene struct {
	*testing.T
	node    *nodetest.Node
	sources []worker.Source
	daemon  *worker.Daemon
	stop    func()
}

func play(t *testing.T, f func(*scene)) {
	synctest.Test(t, func(t *testing.T) { f(&scene{T: t, node: nodetest.New(), stop: func() {}}) })
}

// start starts the daemon, or restarts it. Without sources it keeps those that it had.
func (s *scene) start(sources ...worker.Source) {
	if s.stop(); len(sources) > 0 {
		s.sources = sources
	}
	s.daemon, s.stop = run(s.T, worker.Config{Node: s.node, Sources: s.sources})
	synctest.Wait()
}

func (s *scene) has(rows string) {
	s.Helper()
	synctest.Wait()
	if got := describe(s.node.Rows()); got != rows {
		s.Errorf("the node has %q, want %q", got, rows)
	}
}

func (s *scene) reports(text string) {
	s.Helper()
	synctest.Wait()
	if got := problems(s.daemon); !strings.Contains(got, text) || text == "" && got != "" {
		s.Errorf("the problems are %q, want %q", got, text)
	}
}

// writes returns how many machines are written while f runs.
func (s *scene) writes(f func()) int {
	synctest.Wait()
	s.node.Calls()
	f()
	synctest.Wait()
	_, n := s.node.Calls()
	return n
}

func TestMachineStartsUntilItIsHealthyOnce(t *testing.T) {
	play(t, func(s *scene) {
		from, a := &source{name: "test"}, web("a", 80)
		s.start(from.Source())
		for _, step := range []struct {
			m    worker.Machine
			want string
		}{
			{with(a, func(m *worker.Machine) { m.Health, m.Result = worker.Pending, "not run yet" }), "a starting not run yet"},
			{withHealth(a, worker.Failing), "a starting failing"},
			{withHealth(a, worker.Warning), "a started warning"},
			{withHealth(a, worker.Pending), "a started warning"},
			{withHealth(a, worker.Failing), "a started failing"},
			{with(a, func(m *worker.Machine) { m.Health, m.Boot = worker.Pending, "2" }), "a starting"},
			{with(a, func(m *worker.Machine) { m.Health, m.Boot = worker.Passing, "2" }), "a started passing"},
			{with(web("a", 81), func(m *worker.Machine) { m.Health, m.Boot = worker.Pending, "2" }), "a starting"},
			{a, "a started"},
			{with(a, func(m *worker.Machine) { m.State, m.Health = worker.Stopping, worker.Failing }), "a stopping"},
		} {
			from.set(step.m)
			s.has(step.want)
			time.Sleep(time.Minute)
		}
		from.set()
		s.has("")
	})
}

func TestNothingIsWrittenAtRestOrByARestart(t *testing.T) {
	play(t, func(s *scene) {
		m := with(web("a", 80), func(m *worker.Machine) {
			m.App, m.Metadata, m.Tags, m.Weight = "web-shop", `{ "b": "<&>", "a": 1.50 }`, []string{"x"}, new(3)
			m.Origin = "web.shop"
			m.HomeOnly = true
			m.Health, m.Result, m.Output = worker.Warning, "check db warns", "timed out after 3 s\n\xff"
		})
		from := (&source{name: "test"}).set(m)
		s.start(from.Source())
		n := s.writes(func() {
			m.Output = "took 4 s"
			from.set(m)
			time.Sleep(time.Hour)
			s.start()
			time.Sleep(time.Hour)
			from.set(withHealth(m, worker.Pending))
			s.start()
		})
		row := s.node.Rows()["a"]
		want := `{"a":1.50,"b":"<&>","firebreak":{"weight":3,"tags":["x"],"source":"test","name":"web.shop",` +
			`"result":"check db warns","output":"timed out","home_only":true}}`
		if n != 0 || row.GetApp() != "web-shop" || row.GetMetadata() != want {
			t.Errorf("%d writes; the row is %v", n, row)
		}
	})
}

func TestSourceThatCannotBeAskedChangesNothing(t *testing.T) {
	play(t, func(s *scene) {
		down, up := (&source{name: "down"}).set(web("a", 80)), (&source{name: "up"}).set(web("b", 81))
		s.start(down.Source(), up.Source())
		n := s.writes(func() {
			down.fail(errors.New("certificate has expired"))
			time.Sleep(12 * time.Hour)
			s.start()
			time.Sleep(12 * time.Hour)
		})
		if most := 24 * 3600 / 4; n != 0 || down.watches > most || down.watches < most/4 {
			t.Errorf("in a day: %d writes, %d attempts", n, down.watches)
		}
		s.reports("down: source is unavailable: certificate has expired")
		ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
		defer cancel()
		if err := s.daemon.Sync(ctx); err == nil || !strings.Contains(err.Error(), "certificate has expired") {
			t.Errorf("Sync: %v", err)
		}
		up.set()
		s.has("a started")
		if calls, _ := s.node.Calls(); strings.Join(calls, " ") != "withdraw" {
			t.Errorf("calls %v: the node must not be told that the list is whole", calls)
		}
		down.set(web("a", 80))
		time.Sleep(10 * time.Second)
		s.reports("")
		if calls, _ := s.node.Calls(); strings.Join(calls, " ") != "confirm" {
			t.Errorf("calls %v after the source is back", calls)
		}
	})
}

func TestSourceThatHangsIsNamed(t *testing.T) {
	play(t, func(s *scene) {
		hang := func(ctx context.Context) ([]worker.Machine, error) { <-ctx.Done(); return nil, ctx.Err() }
		mute := func(ctx context.Context, _ func()) error { <-ctx.Done(); return ctx.Err() }
		s.start(worker.Source{Name: "list", List: hang}, worker.Source{Name: "watch", List: hang, Watch: mute},
			(&source{name: "up"}).set(web("a", 80)).Source())
		s.has("a started")
		time.Sleep(11 * time.Second)
		s.reports("list: source is unavailable: no answer within 10s\nwatch: source is unavailable: no answer within 10s")
	})
}

func TestSourcesAndPeopleKeepTheirOwnMachines(t *testing.T) {
	play(t, func(s *scene) {
		byHand := &regionv1.Machine{Id: "hand", App: "web", State: regionv1.MachineState_MACHINE_STATE_STARTED}
		_, _ = s.node.Publish(s.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{byHand}})
		one, two := (&source{name: "one"}).set(web("a", 80)), &source{name: "two"}
		s.start(one.Source(), two.Source())
		two.set(web("a", 81), web("b", 82))
		s.has("a started, b started, hand started")
		s.reports("two: machine is not published: a: source one also has a machine with this id")
		one.set()
		s.has("a started, b started, hand started")
		s.reports("")
		one.set(web("a", 80))
		two.set()
		s.has("a started, hand started")

		_, _ = s.node.Withdraw(s.Context(), &regionv1.WithdrawRequest{Ids: []string{"a"}})
		time.Sleep(30 * time.Second)
		s.has("a started, hand started")
		s.node.LoseDisk()
		s.has("a started")

		_, _ = s.node.Publish(s.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{byHand}})
		unnamed := (&source{}).set(web("c", 83))
		s.start(one.Source(), unnamed.Source())
		s.has("a started, c started")
	})
}

func TestBadMachineIsLeftOutAndNamed(t *testing.T) {
	for cause, change := range map[string]func(*worker.Machine){
		"label x is unknown":            func(m *worker.Machine) { m.Err = errors.New("label x\nis unknown") },
		"port 70000":                    func(m *worker.Machine) { m.Services = []worker.Service{{Port: 70000}} },
		"not an IP address":             func(m *worker.Machine) { m.Addresses = []string{"db.example"} },
		"publish its port on 192.0.2.1": func(m *worker.Machine) { m.Addresses = []string{"127.0.0.1"} },
		"as in firebreak.app=NAME":      func(m *worker.Machine) { m.App = "日本" },
		"not valid UTF-8":               func(m *worker.Machine) { m.Image = "\xff" },
		"control character":             func(m *worker.Machine) { m.ID = "bad\n" },
		"id is empty":                   func(m *worker.Machine) { m.ID = "" },
		"not a JSON object":             func(m *worker.Machine) { m.Metadata = "[]" },
		"weight -1":                     func(m *worker.Machine) { m.Weight = new(-1) },
		"over the limit of":             func(m *worker.Machine) { m.Metadata = `{"a":"` + strings.Repeat("x", 16000) + `"}` },
		"and a TCP service admin":       func(m *worker.Machine) { m.Check = check.Check{Kind: check.TCP, Service: "admin"} },
		"two machines with this id":     func(m *worker.Machine) { m.ID = "twin" },
		`the app name "WEB" is invalid`: func(m *worker.Machine) { m.App = "WEB" },
	} {
		play(t, func(s *scene) {
			good := worker.Machine{ID: "good", App: "web", Services: []worker.Service{{Port: 80}}}
			bad := with(with(good, func(m *worker.Machine) { m.ID = "bad" }), change)
			list := []worker.Machine{bad, good}
			if bad.ID == "twin" {
				list = append(list, bad)
			}
			local := (&source{name: "test"}).set(list...).Source()
			local.Local = true
			s.start(local)
			s.has("good.w1.iad started")
			s.reports(cause)
			if got := s.node.Rows()["good.w1.iad"].GetAddresses(); len(got) != 1 || got[0] != "192.0.2.1" {
				t.Errorf("addresses %v", got)
			}
		})
	}
}

func TestBrokenDescriptionKeepsTheMachineOnlyIfItAsks(t *testing.T) {
	play(t, func(s *scene) {
		from := (&source{name: "test"}).set(worker.Machine{ID: "a", App: "web"}, web("b", 81))
		s.start(from.Source())
		from.set(worker.Machine{ID: "a", Err: errors.New("line 2"), Keep: true}, worker.Machine{ID: "b", Err: errors.New("label")})
		s.has("a started")
		s.start()
		s.has("a started")
		s.reports("a: line 2")
		from.set(with(web("a", 0), func(m *worker.Machine) { m.Keep = true }))
		s.has("a started")
		s.reports("a: port 0")
	})
}

func TestMachineThatKeepsChangingCostsFewWrites(t *testing.T) {
	for name, list := range map[string]func(second int) []worker.Machine{
		"flapping check": func(i int) []worker.Machine {
			return []worker.Machine{withHealth(web("a", 80), []worker.Health{worker.Passing, worker.Failing}[i%2])}
		},
		"changing result": func(i int) []worker.Machine {
			return []worker.Machine{with(web("a", 80), func(m *worker.Machine) { m.Result = fmt.Sprint(i) })}
		},
		"crash loop": func(i int) []worker.Machine { return []worker.Machine{web("a", 1000+i)}[:1-i%2] },
		"new port":   func(i int) []worker.Machine { return []worker.Machine{web("a", 1000+i)} },
		"new id":     func(i int) []worker.Machine { return []worker.Machine{web(fmt.Sprint("a", i), 1000+i)} },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *scene) {
				from := &source{name: "test"}
				s.start(from.Source())
				i := 0
				minute := func() {
					for range 60 {
						i++
						now := list(i)
						from.set(append(now, web("calm", 79))...)
						synctest.Wait()
						for id, row := range s.node.Rows() { // traffic is taken away at once
							if id != "calm" && row.Health != regionv1.HealthStatus_HEALTH_STATUS_FAILING &&
								(len(now) == 0 || now[0].Health == worker.Failing || int(row.Services[0].Port) != now[0].Services[0].Port) {
								t.Fatalf("second %d: the node has %v, and the source %v", i, row, now)
							}
						}
						time.Sleep(time.Second)
					}
				}
				first, later := s.writes(minute), s.writes(minute)
				if first > 32 || later > 10 {
					t.Errorf("%d writes in the first minute, %d in the next", first, later)
				}
				if name != "new id" {
					s.reports("machines keep changing, so their writes are delayed: a")
				}
				from.set(withHealth(web("a", 80), worker.Passing))
				time.Sleep(16 * time.Second)
				s.has("a started passing")
				time.Sleep(2 * time.Minute)
				s.reports("")
			})
		})
	}
}

// portless returns machines that the guard has no port to check of, which virtual time requires.
func portless(n int) (list []worker.Machine) {
	for i := range n {
		list = append(list, worker.Machine{ID: fmt.Sprintf("m%02d", i), App: "web"})
	}
	return list
}

func TestGuardHoldsMachinesOnlyAfterTheSourceWasAway(t *testing.T) {
	restartSource := func(_ *scene, from *source, list []worker.Machine) {
		from.fail(errors.New("connection refused"))
		synctest.Wait()
		from.set(list...)
	}
	restartDaemon := func(s *scene, from *source, list []worker.Machine) {
		s.stop()
		from.set(list...)
		s.start()
	}
	for name, c := range map[string]struct {
		had, has, stay int
		change         func(*scene, *source, []worker.Machine)
	}{
		"all end in view":       {30, 0, 0, func(_ *scene, from *source, list []worker.Machine) { from.set(list...) }},
		"nothing after restart": {2, 0, 2, restartSource},
		"little after restart":  {30, 14, 30, restartSource},
		"half after restart":    {30, 15, 15, restartSource},
		"few are missing":       {11, 1, 1, restartSource},
		"only a bad one": {2, 0, 2, func(s *scene, from *source, _ []worker.Machine) {
			restartSource(s, from, []worker.Machine{{ID: "bad", Err: errors.New("label")}})
		}},
		"nothing at first sight": {2, 0, 2, restartDaemon},
		"source is turned off": {2, 0, 2, func(s *scene, _ *source, _ []worker.Machine) {
			s.start((&source{name: "other"}).Source())
		}},
		"list that cannot forget": {2, 0, 0, func(s *scene, from *source, list []worker.Machine) {
			s.sources[0].Forgets = worker.ForgetsNothing
			restartDaemon(s, from, list)
		}},
		"empty directory": {2, 0, 2, func(s *scene, from *source, list []worker.Machine) {
			s.sources[0].Forgets = worker.ForgetsAll
			restartDaemon(s, from, list)
		}},
		"directory with a file again": {30, 1, 1, func(s *scene, from *source, list []worker.Machine) {
			s.sources[0].Forgets = worker.ForgetsAll
			restartDaemon(s, from, nil)
			from.set(list...)
		}},
		"trusted source": {2, 0, 0, func(s *scene, from *source, list []worker.Machine) {
			s.sources[0].Trusted = true
			restartDaemon(s, from, list)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *scene) {
				from := (&source{name: "test"}).set(portless(c.had)...)
				s.start(from.Source())
				n := s.writes(func() {
					c.change(s, from, portless(c.has))
					time.Sleep(time.Hour)
				})
				if got := len(s.node.Rows()); got != c.stay || n != c.had-c.has { // each ends, or is marked as unconfirmed
					t.Fatalf("%d machines stay, after %d writes; want %d", got, n, c.stay)
				}
				if c.stay > c.has {
					s.reports("test: keeping machines that the source no longer lists: m")
				}
				if c.stay > c.has && name != "source is turned off" {
					if n := s.writes(func() { from.set(portless(c.had)...) }); n != c.had-c.has {
						t.Errorf("%d writes when they are listed again", n)
					}
					s.reports("")
				}
			})
		})
	}
}

func TestStopIsRepeatedUntilItSucceeds(t *testing.T) {
	play(t, func(s *scene) {
		stops, calls := (&source{}).set(web("a", 80)).Source(), 0
		stops.Stop = func(context.Context, string) error {
			if calls++; calls == 1 {
				return errors.New("it is busy")
			}
			return nil
		}
		s.start(stops)
		s.node.Supersede("a")
		s.has("a stopping")
		s.node.Supersede("a")
		s.has("")
		time.Sleep(time.Hour) // its source still lists it
		s.has("")
		s.reports("")
	})
}

func TestCopyThatIsNeverListedEnds(t *testing.T) {
	play(t, func(s *scene) {
		s.start((&source{}).Source())
		if epoch, err := s.daemon.TakeOver(s.Context(), web("a", 80), 6); epoch != 7 || err != nil {
			t.Fatal(epoch, err)
		}
		time.Sleep(59 * time.Second)
		s.has("a starting")
		time.Sleep(3 * time.Second)
		s.has("")
	})
}

func TestTakeOverWhoseAnswerIsLostLeavesNoRow(t *testing.T) {
	play(t, func(s *scene) {
		s.start((&source{}).Source())
		lost := errors.New("answer is lost")
		s.node.Fail(func() (before, after error) {
			after, lost = lost, nil
			return nil, after
		})
		if _, err := s.daemon.TakeOver(s.Context(), web("a", 80), 0); err == nil {
			t.Error("no error")
		}
		s.has("")
	})
}

// restartingNode is a node whose stream of instructions a test can break.
type restartingNode struct {
	*nodetest.Node
	streams chan context.CancelFunc // ends each stream that the daemon has opened
}

func (n restartingNode) Instructions(ctx context.Context, r *regionv1.InstructionsRequest, _ ...grpc.CallOption) (regionv1.RegionService_InstructionsClient, error) {
	ctx, end := context.WithCancel(ctx)
	n.streams <- end
	return n.Node.Instructions(ctx, r)
}

func TestAFailureOfTheNodeIsForgottenWhenItRestarts(t *testing.T) {
	play(t, func(s *scene) {
		node := restartingNode{s.node, make(chan context.CancelFunc)}
		failure := errors.New("disk is full")
		node.Fail(func() (before, after error) { return failure, nil })
		d, _ := run(s.T, worker.Config{Node: node, Sources: []worker.Source{(&source{name: "test"}).set(web("a", 80)).Source()}})
		endStream := <-node.streams
		time.Sleep(time.Minute)
		node.Fail(func() (before, after error) { // so that a long pause begins with the restart
			before, failure = failure, nil
			endStream()
			return before, nil
		})
		<-node.streams
		synctest.Wait()
		if err := d.Ready(); err != nil || len(node.Rows()) != 1 {
			t.Errorf("after the restart, the node has %q, and the daemon says %v", describe(node.Rows()), err)
		}
	})
}

func TestSourceWithoutMachinesThatIsDownKeepsNoHandOverWaiting(t *testing.T) {
	play(t, func(s *scene) {
		s.start((&source{name: "down", err: errors.New("no such socket")}).Source(), (&source{name: "up"}).Source())
		if calls, _ := s.node.Calls(); strings.Join(calls, " ") != "confirm" {
			t.Errorf("calls %v", calls)
		}
	})
}

func TestNodeEndsWithTheListWhateverFails(t *testing.T) {
	machine := rapid.Custom(func(rt *rapid.T) worker.Machine {
		m := web(rapid.SampledFrom([]string{"a", "b", "c"}).Draw(rt, "id"), rapid.IntRange(1, 2).Draw(rt, "port"))
		m.State, m.Weight = worker.State(rapid.IntRange(1, 2).Draw(rt, "state")), new(rapid.IntRange(0, 2).Draw(rt, "weight"))
		return withHealth(m, worker.Health(rapid.IntRange(0, 3).Draw(rt, "health")))
	})
	seeded.Check(t, func(rt *rapid.T) {
		failures := rapid.SliceOfN(rapid.IntRange(0, 3), 0, 30).Draw(rt, "failures")
		lists := rapid.SliceOfN(rapid.SliceOfDistinct(machine, func(m worker.Machine) string { return m.ID }), 1, 30).Draw(rt, "lists")
		events := rapid.SliceOfN(rapid.IntRange(0, 5), len(lists), len(lists)).Draw(rt, "events")
		var differs []string
		play(t, func(s *scene) {
			s.node.Fail(func() (before, after error) {
				if len(failures) == 0 {
					return nil, nil
				}
				errs := []error{errors.New("node is down"), nil, nil, nil, errors.New("answer is lost")}
				before, after, failures = errs[failures[0]], errs[4-failures[0]/2*2], failures[1:]
				return before, after
			})
			from := &source{name: "test"}
			s.start(from.Source())
			for i, list := range lists {
				from.set(list...)
				switch synctest.Wait(); events[i] {
				case 0:
					s.node.LoseDisk()
				case 1:
					time.Sleep(time.Second)
				case 2:
					if len(list) > 0 { // else the guard would hold machines, and check real ports
						s.start()
					}
				}
				synctest.Wait()
			}
			time.Sleep(5 * time.Minute)
			rows, last := s.node.Rows(), lists[len(lists)-1]
			for _, m := range last {
				row := rows[m.ID]
				if delete(rows, m.ID); row == nil || int(row.State) != int(m.State) || int(row.Health) != int(m.Health) ||
					int(row.Services[0].Port) != m.Services[0].Port || *trait.Of(row.Metadata).Weight != *m.Weight {
					differs = append(differs, fmt.Sprintf("%+v is %v", m, row))
				}
			}
			if len(rows) > 0 {
				differs = append(differs, "left over: "+describe(rows))
			}
		})
		if len(differs) > 0 {
			rt.Fatal(differs)
		}
	})
}
