package worker_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// startWith starts a daemon with more settings than start has.
func (s *scene) startWith(cfg worker.Config, from worker.Source) {
	s.stop()
	cfg.Node = s.node
	cfg.Sources = []worker.Source{from}
	s.daemon, s.stop = run(s.T, cfg)
	synctest.Wait()
}

func ofApp(id, app string) worker.Machine {
	return with(web(id, 80), func(m *worker.Machine) { m.App = app })
}

func withServices(id string, services ...worker.Service) worker.Machine {
	return with(web(id, 80), func(m *worker.Machine) { m.Services = services })
}

func TestAnInvalidNameIsRefusedAndJoinsNoApp(t *testing.T) {
	play(t, func(s *scene) {
		from := (&source{name: "test"}).set(ofApp("a", "acme/web-api"), ofApp("b", "acme-web/api"), ofApp("c", "acme-web-api"),
			ofApp("d", strings.Repeat("x", 64)),
			withServices("e", worker.Service{Name: "grpc", Port: 80}, worker.Service{Name: "GRPC", Port: 81}),
			withServices("f", worker.Service{Name: "dns", Port: 53}, worker.Service{Name: "dns", Port: 54, Protocol: "udp"}))
		s.start(from.Source())
		s.has("c started, f started")
		s.reports(`machine is not published: a: the app name "acme/web-api" is invalid`)
		s.reports(`as in firebreak.app=acme-web-api, to a name that no other app has`)
		s.reports(`machine is not published: e: the services "grpc" at port 80 and "GRPC" at port 81 both count as "grpc": rename one`)
		if _, err := s.daemon.TakeOver(s.Context(), ofApp("g", "Shop"), 0); err == nil || !strings.Contains(err.Error(), `"Shop" is invalid`) {
			s.Errorf("take-over: %v", err)
		}
	})
}

func joined(id, origin string) worker.Machine {
	return with(ofApp(id, strings.ReplaceAll(origin, "/", "-")), func(m *worker.Machine) { m.Origin = origin })
}

func TestAnAppHasOneOriginInARegion(t *testing.T) {
	play(t, func(s *scene) {
		_, err := s.node.Publish(s.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{
			{Worker: "w9", Id: "x", App: "a-b-c", Metadata: `{"firebreak":{"name":"a-b/c"}}`},
		}})
		if err != nil {
			s.Fatal(err)
		}
		from := (&source{name: "test"}).set(joined("other", "a/b-c"), joined("same", "a-b/c"), ofApp("named", "a-b-c"),
			joined("first", "d-e/f"), joined("second", "d/e-f"))
		s.start(from.Source())
		s.has("first started, named started, same started, x unknown")
		s.reports(`other: "a/b-c" would become the app a-b-c, which "a-b/c" has in this region`)

		from.set(joined("second", "d/e-f"), joined("first", "d-e/f"))
		s.start(from.Source())
		s.has("first started, x unknown")

		from.set(joined("second", "d/e-f"))
		time.Sleep(time.Minute)
		s.has("second started, x unknown")
	})
}

func TestRehearsalNamesOnlyWhatAPublishedMachineWouldLose(t *testing.T) {
	play(t, func(s *scene) {
		routed := func(id, route string) worker.Machine {
			return with(web(id, 80), func(m *worker.Machine) { m.Routes = []string{route} })
		}
		ignoring := func(id, app string) worker.Machine {
			return with(ofApp(id, app), func(m *worker.Machine) { m.Ignored = "a label" })
		}
		from := (&source{name: "test"}).set(ofApp("invalid", "shop"), routed("route", "a.example"), ofApp("renamed", "shop"),
			ignoring("warned", "shop"), ofApp("ended", "shop"))
		s.start(from.Source())
		const before = "ended started, invalid started, renamed started, route started, warned started"
		s.has(before)

		next := (&source{name: "test"}).set(ofApp("invalid", "Shop"), routed("route", "a_b.example"), ignoring("renamed", "blog"),
			ignoring("warned", "shop"), ofApp("new", "Shop"))
		problems, err := worker.Rehearse(s.Context(), worker.Config{Node: s.node, Sources: []worker.Source{next.Source()}})
		var got []string
		for _, p := range problems {
			got = append(got, p.Machines...)
		}
		if want := "[invalid route renamed]"; err != nil || fmt.Sprint(got) != want {
			s.Errorf("got %v and %v, want %s", problems, err, want)
		}
		s.has(before)
	})
}

func TestIDsThatAreCutToTheSameTextAreReported(t *testing.T) {
	play(t, func(s *scene) {
		long := web(strings.Repeat("x", 200), 80)
		from := (&source{name: "test"}).set(long)
		local := from.Source()
		local.Local = true
		s.startWith(worker.Config{Address: "127.0.0.1"}, local)
		for id := range s.node.Rows() {
			short, _, _ := strings.Cut(id, ".")
			from.set(long, web(short, 81))
		}
		s.reports("two machines with this id")
	})
}
