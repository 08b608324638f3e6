// Package docker is the source of machines that run as containers of Docker or Podman.
//
// A container is a machine if it has a label that starts with "firebreak.", or belongs to a Compose
// service and publishes a port. The source only reads. It inspects a container after each event
// about it, and compares a list of all containers with what it knows every 30 seconds.
package docker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// Config describes the source.
type Config struct {
	Host    string // "unix:///var/run/docker.sock", or "tcp://HOST:PORT" for a proxy of that socket; required
	Network string // containers on this network are reached at their own address; empty means none
	Compose bool   // containers of Compose services are machines even without a label
}

const (
	// compareAfter is a little less than the 30 seconds between the daemon's calls of List.
	compareAfter = 25 * time.Second
	// inspectWithin keeps a container that hangs from using up the time of a whole List.
	inspectWithin = 3 * time.Second
)

// New returns the source. It does not connect yet.
func New(cfg Config) (worker.Source, error) {
	c, err := newClient(cfg.Host)
	if err != nil {
		return worker.Source{}, err
	}
	s := newSource(cfg, c)
	return worker.Source{Name: "docker", List: s.list, Watch: s.watch, Local: true}, nil
}

type source struct {
	// Set by newSource, then constant.
	cfg    Config
	client *client
	inbox  inbox // from watch to list

	// Owned by list.
	engine   engine
	compared time.Time         // zero means that a comparison is due
	known    map[string]*entry // by container id
	due      map[string]bool   // ids of the containers to inspect
}

// entry is what the source knows of one container.
type entry struct {
	machine worker.Machine // its ID is empty if the container is no machine after all
	summary string         // what the last list said about it
	stop    stop
}

func newSource(cfg Config, c *client) *source {
	return &source{cfg: cfg, client: c, known: map[string]*entry{}, due: map[string]bool{}}
}

// list keeps what it has inspected when it fails, so that the next call has less to do.
func (s *source) list(ctx context.Context) ([]worker.Machine, error) {
	news, missed := s.inbox.take()
	if missed {
		s.compared = time.Time{}
		for id := range s.known {
			s.due[id] = true
		}
	}
	for id, signals := range news {
		s.due[id] = true
		s.entry(id).stop.add(signals)
	}
	if s.compared.IsZero() || time.Since(s.compared) >= compareAfter {
		if err := s.compare(ctx); err != nil {
			return nil, err
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.due)) {
		if err := s.inspect(ctx, id); err != nil {
			return nil, err
		}
		delete(s.due, id)
	}
	return s.machines(), nil
}

func (s *source) entry(id string) *entry {
	if s.known[id] == nil {
		s.known[id] = &entry{}
	}
	return s.known[id]
}

// compare lists the containers, and makes those due that are new, changed or gone.
func (s *source) compare(ctx context.Context) error {
	e, err := s.client.connect(ctx)
	if err != nil {
		return err
	}
	all, err := e.containers(ctx)
	if err != nil {
		return err
	}
	gone := maps.Clone(s.known)
	for _, c := range all {
		if !alive(c.State) || !s.cfg.considers(c.Labels) {
			continue
		}
		delete(gone, c.ID)
		known := s.entry(c.ID)
		if summary := c.String(); known.summary != summary {
			known.summary, s.due[c.ID] = summary, true
			known.machine.ID = c.name() // for the error, if it cannot be inspected
		}
	}
	for id := range gone {
		s.due[id] = true
	}
	if s.compared.IsZero() {
		if err := s.recall(ctx, e); err != nil {
			return err
		}
	}
	s.engine, s.compared = e, time.Now()
	return nil
}

// recall reads the signals that Docker has sent while nobody watched. Without them, a container
// that is stopping would get traffic again when the daemon restarts.
func (s *source) recall(ctx context.Context, e engine) error {
	return e.pastKills(ctx, func(ev event) {
		if known := s.known[ev.container()]; known != nil {
			known.stop.add(ev.signals())
		}
	})
}

// inspect brings the entry of one container up to date. It fails only if the engine as a whole does.
func (s *source) inspect(ctx context.Context, id string) error {
	limited, cancel := context.WithTimeout(ctx, inspectWithin)
	defer cancel()
	c, err := s.engine.inspect(limited, id)
	known := s.entry(id)
	switch {
	case err == nil && alive(c.State.Status) && s.cfg.considers(c.Config.Labels):
		known.machine = s.cfg.machine(&c)
		known.stop.update(&c)
	case err == nil, statusOf(err) == http.StatusNotFound:
		delete(s.known, id)
	case statusOf(err) != 0, limited.Err() != nil && ctx.Err() == nil:
		name := known.machine.ID
		err = fmt.Errorf("%w: if \"docker inspect %s\" fails too, restart or remove the container", err, name)
		known.machine = worker.Machine{ID: name, Err: err, Keep: true}
		known.summary = "" // the next comparison tries again
	default:
		return err
	}
	return nil
}

func (s *source) machines() []worker.Machine {
	var out []worker.Machine
	now := time.Now()
	for _, known := range s.known {
		m := known.machine
		if known.stop.holds(now) {
			m.State = worker.Stopping
		}
		if m.ID != "" {
			out = append(out, m)
		}
	}
	slices.SortFunc(out, func(a, b worker.Machine) int { return cmp.Compare(a.ID, b.ID) })
	return out
}
