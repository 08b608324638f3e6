package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// watched returns a source that watches the fake.
func watched(t *testing.T, f *fake) worker.Source {
	source := f.source()
	go source.Watch(t.Context(), func() {})
	synctest.Wait()
	return source
}

// list lists once, in the time that the daemon allows.
func list(t *testing.T, source worker.Source) []worker.Machine {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	got, err := source.List(ctx)
	must(t, errors.Join(err, ctx.Err()))
	return got
}

// expect lists twice, so that the inspections that take no time have ended.
func expect(t *testing.T, source worker.Source, show func(worker.Machine) string, want ...string) []worker.Machine {
	t.Helper()
	list(t, source)
	synctest.Wait()
	got := list(t, source)
	if diff := cmp.Diff(want, showAll(got, show)); diff != "" {
		t.Errorf("machines (-want +got):\n%s", diff)
	}
	return got
}

func TestOnlyASignalThatEndsAContainerChangesItsState(t *testing.T) {
	for _, c := range []struct{ stopSignal, sent, want string }{
		{"", "15", "terminating"},
		{"", "9", "stopping"},
		{"", "15 9", "stopping"},
		{"", "9 15", "stopping"},
		{"SIGKILL", "9", "stopping"},
		{"", "1", "running"},
		{"", "15 1", "terminating"},
		{"SIGQUIT", "3", "terminating"},
		{"SIGQUIT", "15", "running"},
		{"winch", "28", "terminating"},
		{"2", "2", "terminating"},
		{"SIGRTMIN+3", "37", "terminating"},
	} {
		t.Run(c.stopSignal+" gets "+c.sent, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake(t)
				f.start("a", `Config.StopSignal="`+c.stopSignal+`"`)
				source := watched(t, f)
				expect(t, source, condition, "a running unchecked")
				for signal := range strings.FieldsSeq(c.sent) {
					f.send("a", "kill", signal)
				}
				expect(t, source, condition, "a "+c.want+" unchecked")
			})
		})
	}
}

func TestTerminatingEndsWithTheNextStartOrAfterALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.start("restarts")
		f.start("slow", "Config.StopTimeout=600")
		f.start("survives")
		source := watched(t, f)
		for _, name := range []string{"restarts", "slow", "survives"} {
			f.send(name, "kill", "15")
		}
		f.start("restarts")
		f.send("restarts", "start", "")
		time.Sleep(4 * time.Minute)
		want := []string{"restarts running unchecked", "slow terminating unchecked", "survives terminating unchecked"}
		expect(t, source, condition, want...)
		expect(t, f.source(), condition, want...) // as after a restart of the daemon

		time.Sleep(time.Minute)
		want[2] = "survives running unchecked"
		expect(t, source, condition, want...)
		time.Sleep(5 * time.Minute)
		want[1] = "slow running unchecked"
		expect(t, source, condition, want...)
	})
}

func TestAStopTimeoutWithoutALimitNeverEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.start("a", "Config.StopTimeout=-1")
		f.start("b", "Config.StopTimeout=4294967295")
		source := watched(t, f)
		f.send("a", "kill", "15")
		f.send("b", "kill", "15")
		time.Sleep(365 * 24 * time.Hour)
		expect(t, source, condition, "a terminating unchecked", "b terminating unchecked")
	})
}

func TestAContainerOwnsItsPortOnlyWhileItRuns(t *testing.T) {
	source, err := New(Config{Host: "unix:///docker.sock"})
	must(t, err)
	if !source.Verify || source.Forgets != worker.ForgetsNothing {
		t.Errorf("Verify is %v, and Forgets is %v", source.Verify, source.Forgets)
	}
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.start("broken")
		f.start("good")
		f.answers["id-broken"] = 500
		ends := func(m worker.Machine) string { return fmt.Sprint(m.ID, " ", !m.Fixed) }
		expect(t, watched(t, f), ends, "broken true", "good true")
	})
}

func TestAThousandContainersCostOneRequestAnEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		for i := range 1000 {
			f.start(fmt.Sprint(i))
		}
		f.start("other", "Config.Labels=null")
		source := watched(t, f)
		costs := func(what string, want int) {
			t.Helper()
			before := f.requests
			machines, err := source.List(t.Context())
			synctest.Wait()
			if got := f.requests - before; got != want || len(machines) != 1000 {
				t.Errorf("%s: %d requests, want %d; %d machines, %v", what, got, want, len(machines), err)
			}
		}
		costs("the first list", 3+1000)
		for _, action := range []string{"exec_create: sh", "exec_start: sh", "exec_die"} {
			f.send("7", action, "")
		}
		costs("a HEALTHCHECK with the same result", 0)
		for _, action := range []string{"health_status: unhealthy", "connect"} {
			f.send("7", action, "")
			f.send("7", action, "")
			costs(action, 1)
		}
		f.send("other", "start", "")
		f.send("other", "connect", "")
		costs("a container without labels", 0)
		time.Sleep(30 * time.Second)
		costs("a comparison", 2)
	})
}

func TestAComparisonFindsWhatNoEventToldOf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		for _, name := range []string{"crashes", "ends", "pauses"} {
			f.start(name)
		}
		source := watched(t, f)
		expect(t, source, condition, "crashes running unchecked", "ends running unchecked", "pauses running unchecked")
		f.start("crashes", `State.Status="restarting"`)
		f.start("pauses", `State.Status="paused"`)
		f.start("starts")
		f.change(func() { delete(f.containers, "id-ends") })
		time.Sleep(30 * time.Second)
		expect(t, source, condition, "pauses running failing", "starts running unchecked")
	})
}

func TestARestartWhileNobodyWatchedIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.start("a")
		source := watched(t, f)
		boot := func(m worker.Machine) string { return m.Boot }
		expect(t, source, boot, "2000-01-01T00:00:01Z")
		f.stream.Close()
		f.start("a")
		go source.Watch(t.Context(), func() {})
		synctest.Wait()
		expect(t, source, boot, "2000-01-01T00:00:02Z")
	})
}

func TestTheFirstListAfterAnOutageHasNoOldPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.start("a", withPorts("80/tcp 0.0.0.0 1080"))
		source := watched(t, f)
		expect(t, source, sockets, "a web [] [{http 1080 tcp}]")
		f.stream.Close()
		f.start("a", withPorts("80/tcp 0.0.0.0 1081"))
		go source.Watch(t.Context(), func() {})
		synctest.Wait()
		if got := sockets(list(t, source)[0]); got != "a web [] [{http 1081 tcp}]" {
			t.Errorf("got %s", got)
		}
	})
}

func TestAContainerThatCannotBeInspectedHarmsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		for _, name := range []string{"fails", "good", "hangs", "removed", "vanishes"} {
			f.start(name)
		}
		f.answers = map[string]int{"id-fails": 500, "id-hangs": 0, "id-removed": 500, "id-vanishes": 404}
		source := follow(t, f.source())
		kept := func(m worker.Machine) string { return fmt.Sprint(m.ID, " ", m.Err != nil && m.Keep) }
		source.until(kept, "fails true", "good false", "hangs true")
		text := source.last[0].Err.Error()
		if !strings.Contains(text, `it is broken: if "docker inspect fails" fails too`) {
			t.Errorf("the error is %q", text)
		}
		f.change(func() { f.answers = map[string]int{"id-removed": 404, "id-vanishes": 404} })
		source.until(kept, "fails false", "good false", "hangs false")
	})
}

func TestAKillBeforeItsStartDoesNotEndAContainerThatCannotBeInspected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.start("a")
		f.send("a", "kill", "9")
		f.start("a")
		f.answers["id-a"] = 500
		kept := func(m worker.Machine) string { return fmt.Sprint(m.ID, " ", m.Keep) }
		expect(t, watched(t, f), kept, "a true")
	})
}

func TestAHostIsASocket(t *testing.T) {
	valid := []string{"unix:///var/run/docker.sock", "tcp://127.0.0.1:2375"}
	for _, host := range append(valid, "", "/var/run/docker.sock", "unix://docker.sock", "tcp://h", "ssh://h:22") {
		if _, err := New(Config{Host: host}); (err == nil) != slices.Contains(valid, host) {
			t.Errorf("%q: %v", host, err)
		}
	}
}

// canned answers each request with the body that the end of its path selects.
type canned map[string]string

func (c canned) RoundTrip(r *http.Request) (*http.Response, error) {
	body := c[strings.TrimPrefix(r.URL.Path, "/v1.52")]
	header := http.Header{"Api-Version": {"1.52"}}
	return &http.Response{StatusCode: 200, Header: header, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func TestAnEventOverTheLimitEndsTheWatch(t *testing.T) {
	s := newSource(Config{}, &client{transport: canned{"/events": `{"Type": "` + strings.Repeat("x", maxEvent)}})
	if err := s.watch(t.Context(), func() {}); !strings.Contains(fmt.Sprint(err), "too long") {
		t.Errorf("got %v", err)
	}
}

func FuzzAnswers(f *testing.F) {
	f.Add(`[{"Id": "a", "State": "running", "Labels": {"firebreak.app": "web"}}]`, encode(f, inspected(f)),
		`{"Action": "kill", "Actor": {"ID": "a", "Attributes": {"signal": "15"}}}`)
	f.Fuzz(func(t *testing.T, list, container, events string) {
		answers := canned{"/containers/json": list, "/containers/a/json": container, "/events": events}
		s := newSource(Config{Network: "bridge", Compose: true}, &client{transport: answers})
		if s.watch(t.Context(), func() {}) == nil {
			t.Error("the stream has ended without an error")
		}
		_, _ = s.list(t.Context())
	})
}
