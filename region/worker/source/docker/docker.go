// Package docker is the source of machines that run as containers of Docker or Podman.
//
// A container is a machine if it has a label of its own that starts with "firebreak.", or belongs to a
// Compose service and publishes a port. The source changes nothing in the engine. It inspects a container after each event
// about it, in the background, and compares a list of all containers with what it knows every 30
// seconds. It does not connect to a socket through which systemd would start Docker.
//
// This package is not a supported API: any release may change it.
package docker

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// Config describes the source.
type Config struct {
	Host    string // "unix:///var/run/docker.sock", or "tcp://HOST:PORT" for a proxy of that socket; required
	Network string // containers on this network are reached at their own address; empty means none
	Compose bool   // containers of Compose services are machines even without a label
	Data    string // directory for the list of refused containers; empty means /var/lib/firebreak-worker
}

const (
	// compareAfter is a little less than the 30 seconds between the daemon's calls of List.
	compareAfter = 25 * time.Second
	// firstListWithin is half of the time that the daemon gives a List.
	firstListWithin = 5 * time.Second
)

// New returns the source. It does not connect yet.
func New(cfg Config) (worker.Source, error) {
	c, err := newClient(cfg.Host)
	if err != nil {
		return worker.Source{}, err
	}
	s := newSource(cfg, c)
	s.refusals.path = filepath.Join(cmp.Or(cfg.Data, "/var/lib/firebreak-worker"), "refused.json")
	return worker.Source{
		Name: "docker", List: s.list, Watch: s.watch, Local: true, Verify: true,
		// Docker restores its containers before it answers any request, also with live-restore.
		// Podman reads each list from its database.
		Forgets: worker.ForgetsNothing,
	}, nil
}

type source struct {
	// Set by newSource, then constant.
	cfg      Config
	client   *client
	partFile string
	inbox    inbox           // from watch to list
	results  chan inspection // has room for all inspections that run

	// Owned by list.
	engine       engine
	compared     time.Time         // zero means that events were missed since the last comparison
	known        map[string]*entry // by container id
	queue        []*entry          // to inspect, oldest first
	inspections  int               // started, and not applied yet
	refusals     refusals
	stopped      []member // as of the last comparison
	hasNewMember bool     // since then; it must not be judged by containers that have stopped or gone meanwhile
}

func newSource(cfg Config, c *client) *source {
	return &source{cfg: cfg, client: c, partFile: partFile, results: make(chan inspection, maxInspections), known: map[string]*entry{}}
}

// list returns what is known, and starts the inspections that are due. Only the first list after
// missed events waits for any.
func (s *source) list(ctx context.Context) ([]worker.Machine, error) {
	if err := s.refusals.load(); err != nil {
		return nil, err
	}
	now := time.Now()
	for len(s.results) > 0 {
		s.apply(<-s.results)
	}
	all, missed := s.inbox.take()
	for id, news := range all {
		s.receive(id, news)
	}
	if missed {
		s.compared = time.Time{}
	}
	first := s.compared.IsZero()
	if first || s.hasNewMember || now.Sub(s.compared) >= compareAfter {
		if err := s.compare(ctx, first); err != nil {
			return nil, err
		}
	}
	for _, e := range s.known {
		if first || !e.retry.IsZero() && !now.Before(e.retry) {
			s.enqueue(e)
		}
	}
	s.startInspections(ctx)
	if first {
		s.awaitNew(ctx, now.Add(firstListWithin))
	}
	s.refusals.judge(s.known, s.stopped)
	if s.inbox.isWatched() { // only the daemon watches, and a command that lists once must decide nothing
		s.refusals.save()
	}
	return s.machines(), nil
}

// receive applies the news of one container. A signal and an exit count without an inspection.
func (s *source) receive(id string, n news) {
	e := s.known[id]
	if e == nil && !n.considered {
		return
	}
	if e == nil || n.died.After(e.stop.started) {
		e = &entry{id: id}
		s.known[id] = e
	}
	e.stop.add(n.sent)
	s.enqueue(e)
}

// compare lists the containers. It forgets those that are gone, and queues those that are new or
// changed.
func (s *source) compare(ctx context.Context, first bool) error {
	engine, err := s.client.connect(ctx)
	if err != nil {
		return err
	}
	all, err := engine.containers(ctx)
	if err != nil {
		return err
	}
	s.refusals.keepOnly(all)
	s.stopped = s.cfg.stoppedMembers(all)
	s.hasNewMember = false
	gone := maps.Clone(s.known)
	for _, c := range all {
		if !alive(c.State) || !s.cfg.considers(c.Labels) {
			continue
		}
		delete(gone, c.ID)
		e := cmp.Or(s.known[c.ID], &entry{id: c.ID})
		s.known[c.ID] = e
		if summary := c.String(); e.summary != summary {
			e.name, e.summary = c.name(), summary
			s.enqueue(e)
			if first {
				// An earlier process may have published it, or it may have other ports by now.
				e.err = errNotInspected
			}
		}
	}
	for id := range gone {
		delete(s.known, id)
	}
	if first {
		if err := s.recall(ctx, engine); err != nil {
			return err
		}
	}
	s.engine, s.compared = engine, time.Now()
	return nil
}

// recall reads the signals that Docker has sent while nobody watched. Without them, a container
// that is terminating would get traffic again when the daemon restarts.
func (s *source) recall(ctx context.Context, e engine) error {
	return e.pastKills(ctx, func(ev event) {
		if known := s.known[ev.container()]; known != nil {
			known.stop.add(ev.signals())
		}
	})
}

func (s *source) machines() []worker.Machine {
	var out []worker.Machine
	now := time.Now()
	for _, known := range s.known {
		if err := s.refusals.explain(known); err != nil {
			out = append(out, worker.Machine{ID: known.name, Err: err})
		} else if m := known.report(known.machine, now); m.ID != "" {
			m.OnIPv6 = new(known.report(known.onIPv6, now))
			out = append(out, m)
		}
	}
	slices.SortFunc(out, func(a, b worker.Machine) int { return cmp.Compare(a.ID, b.ID) })
	return out
}
