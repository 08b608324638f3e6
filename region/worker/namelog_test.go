package worker_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// logText collects a log.
type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logText) has(t *testing.T, times int, part string) {
	t.Helper()
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	if got := strings.Count(l.text.String(), part); got != times {
		t.Errorf("the log has %q %d times, want %d:\n%.2000s", part, got, times, l.text.String())
	}
}

// startWith starts a daemon with more settings than start has, and returns its log.
func (s *scene) startWith(cfg worker.Config, from worker.Source) *logText {
	s.stop()
	log := &logText{}
	if cfg.Node == nil {
		cfg.Node = s.node
	}
	cfg.Sources = []worker.Source{from}
	cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	s.daemon, s.stop = run(s.T, cfg)
	synctest.Wait()
	return log
}

func ofApp(id, app string) worker.Machine {
	return with(web(id, 80), func(m *worker.Machine) { m.App = app })
}

func withServices(id string, services ...worker.Service) worker.Machine {
	return with(web(id, 80), func(m *worker.Machine) { m.Services = services })
}

func TestAmbiguousNamesArePublishedAndLoggedOnce(t *testing.T) {
	play(t, func(s *scene) {
		twice := withServices("c", worker.Service{Port: 80}, worker.Service{Name: "HTTP", Port: 81})
		from := (&source{name: "test"}).set(ofApp("a", "Acme/Web"), ofApp("b", "Acme/Web"), twice)
		log := s.startWith(worker.Config{}, from.Source())
		s.has("a started, b started, c started")
		from.set(ofApp("d", "Acme/Web"), with(twice, func(m *worker.Machine) { m.ID = "e" }))
		time.Sleep(time.Minute)
		s.reports("")
		log.has(s.T, 1, `msg="app is published under another name" name=Acme/Web app=acme-web`)
		log.has(s.T, 1, `msg="proxies use only one of two services" app=web`)
		log.has(s.T, 0, "two names")
	})
}

func TestLogOfNamesIsBounded(t *testing.T) {
	play(t, func(s *scene) {
		var list []worker.Machine
		for i := range 1010 {
			list = append(list, ofApp(fmt.Sprint(i), fmt.Sprint("App", i)))
		}
		log := s.startWith(worker.Config{}, (&source{name: "test"}).set(list...).Source())
		log.has(s.T, 1000, "under another name")
		log.has(s.T, 1, "no more are logged")
	})
}

func TestNameThatAnotherWorkerMapsToTheSameAppIsWarnedOf(t *testing.T) {
	play(t, func(s *scene) {
		from := (&source{name: "test"}).set(ofApp("a", "acme/web-api"), ofApp("b", "Shop"), ofApp("c", "Blog"))
		log := s.startWith(worker.Config{}, from.Source())
		_, err := s.node.Publish(s.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{
			{Worker: "w9", Id: "x", App: "acme-web-api", Metadata: `{"firebreak":{"name":"acme-web/api"}}`},
			{Worker: "w9", Id: "y", App: "shop"},
			{Worker: "w9", Id: "z", App: "blog", Metadata: `{"firebreak":{"name":"Blog"}}`},
		}})
		if err != nil {
			s.Fatal(err)
		}
		time.Sleep(time.Minute)
		log.has(s.T, 1, "app=acme-web-api name=acme/web-api other_name=acme-web/api other_worker=w9")
		log.has(s.T, 1, "app=shop name=Shop other_name=shop other_worker=w9")
		log.has(s.T, 2, "two names map to one app")
	})
}

// unlistable is a node that lists the machines of no app whose name starts with "bad".
type unlistable struct{ regionv1.RegionServiceClient }

func (n unlistable) ListMachines(ctx context.Context, r *regionv1.ListMachinesRequest, _ ...grpc.CallOption) (regionv1.RegionService_ListMachinesClient, error) {
	if strings.HasPrefix(r.GetApp(), "bad") {
		return nil, errors.New("no answer")
	}
	return n.RegionServiceClient.ListMachines(ctx, r)
}

func TestNameThatCannotBeComparedIsGivenUp(t *testing.T) {
	play(t, func(s *scene) {
		from := (&source{name: "test"}).set(ofApp("a", "Bad1"), ofApp("b", "Bad2"), ofApp("c", "Shop"))
		log := s.startWith(worker.Config{Node: unlistable{s.node}}, from.Source())
		_, err := s.node.Publish(s.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{{Worker: "w9", Id: "y", App: "shop"}}})
		if err != nil {
			s.Fatal(err)
		}
		time.Sleep(time.Minute)
		log.has(s.T, 1, "cannot compare")
		log.has(s.T, 1, "app=shop name=Shop other_name=shop")
	})
}

func TestStrictNamesLeaveOutOnlyTheAmbiguousMachines(t *testing.T) {
	play(t, func(s *scene) {
		from := (&source{name: "test"}).set(ofApp("a", "acme/web"))
		s.startWith(worker.Config{}, from.Source())
		s.has("a started")

		from.set(ofApp("a", "acme/web"), ofApp("b", "acme-web"),
			withServices("c", worker.Service{Name: "grpc", Port: 80}, worker.Service{Name: "GRPC", Port: 81}),
			withServices("d", worker.Service{Name: "dns", Port: 53}, worker.Service{Name: "dns", Port: 54, Protocol: "udp"}))
		s.startWith(worker.Config{StrictNames: true}, from.Source())
		s.has("b started, d started")
		s.reports(`machine is not published: a: the app name "acme/web" would become acme-web, which other names may become too: rename the app`)
		s.reports(`machine is not published: c: the services "grpc" at port 80 and "GRPC" at port 81 both count as "grpc": rename one`)
		if _, err := s.daemon.TakeOver(s.Context(), ofApp("e", "Shop"), 0); err == nil || !strings.Contains(err.Error(), "would become shop") {
			s.Errorf("take-over: %v", err)
		}
	})
}

func TestTakeOverCannotJoinTheAppOfAnotherName(t *testing.T) {
	play(t, func(s *scene) {
		s.start((&source{name: "test"}).set(ofApp("a", "shop")).Source())
		if _, err := s.daemon.TakeOver(s.Context(), ofApp("b", "Shop"), 0); err == nil || !strings.Contains(err.Error(), `"Shop" and "shop" both map`) {
			s.Errorf("take-over: %v", err)
		}
		s.has("a started")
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
