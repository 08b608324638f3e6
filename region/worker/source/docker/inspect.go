package docker

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
)

const (
	maxInspections = 8 // at once
	inspectWithin  = 3 * time.Second
	firstRetry     = time.Second // doubles after each failure, up to compareAfter
)

var errNotInspected = errors.New("the container has not been inspected yet because Docker or Podman is slow: wait")

// entry is what the source knows of one container.
type entry struct {
	id, name    string
	summary     string         // what the last list said about it
	machine     worker.Machine // from the last inspection that succeeded; zero if there is no machine
	onIPv6      worker.Machine // the same for a host whose address is IPv6
	stop        stop
	member      member            // zero unless Compose has started it
	imageLabels map[string]string // nil until they are read

	queued, inspecting bool
	err                error         // of the last inspection
	pause              time.Duration // between that failure and retry
	retry              time.Time     // zero means that none is planned
}

// report returns one of the entry's machines as it is listed. It has no ID if there is none.
func (e *entry) report(m worker.Machine, now time.Time) worker.Machine {
	m.State = e.stop.state(now)
	switch {
	case m.State != worker.Running: // a signal counts even if the inspection fails
	case e.err == errNotInspected:
		m = worker.Machine{ID: e.name, Err: e.err, Keep: true}
	case e.err != nil:
		err := fmt.Errorf("%w: if \"docker inspect %s\" fails too, restart or remove the container", e.err, e.name)
		m = worker.Machine{ID: e.name, Err: err, Keep: true}
	}
	return m
}

// inspection is the result of one inspection.
type inspection struct {
	entry     *entry
	container container
	err       error
}

func (s *source) enqueue(e *entry) {
	if !e.queued {
		e.queued, e.retry = true, time.Time{}
		s.queue = append(s.queue, e)
	}
}

// startInspections starts as many as may run. They outlast the call of List by inspectWithin at
// most, so that a container that hangs delays no list. Each asks for another list when it ends.
func (s *source) startInspections(ctx context.Context) {
	waiting, engine := s.queue[:0], s.engine
	for _, e := range s.queue {
		switch {
		case s.known[e.id] != e: // it has ended
		case e.inspecting || s.inspections == maxInspections:
			waiting = append(waiting, e)
		default:
			e.queued, e.inspecting = false, true
			s.inspections++
			imageLabels := e.imageLabels
			go func() {
				ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), inspectWithin)
				defer cancel()
				c, err := engine.inspect(ctx, e.id)
				c.imageLabels = imageLabels
				if err == nil && imageLabels == nil && alive(c.State.Status) {
					c.imageLabels, err = engine.imageLabels(ctx, &c)
				}
				if err == nil && c.mayBindBridge() {
					c.bridges, err = engine.bridges(ctx, s.cfg.Network)
				}
				c.part = readPart(s.partFile)
				s.results <- inspection{e, c, err}
				s.inbox.notify()
			}()
		}
	}
	s.queue = waiting
}

// apply brings an entry up to date.
func (s *source) apply(result inspection) {
	e, c, err := result.entry, &result.container, result.err
	s.inspections--
	e.inspecting = false
	switch {
	case s.known[e.id] != e: // it has ended since
	case err == nil && alive(c.State.Status) && s.cfg.considers(c.Config.Labels):
		e.name, e.machine, e.err, e.pause = strings.TrimPrefix(c.Name, "/"), s.cfg.machine(*c), nil, 0
		c.ipv6 = true
		e.onIPv6 = s.cfg.machine(*c)
		e.stop.update(c)
		isNew := e.member.project == ""
		e.member = memberOf(e.id, e.app(), c.Config.Labels, c.Created)
		s.hasNewMember = s.hasNewMember || isNew && e.member.app != ""
		e.imageLabels = c.imageLabels
	case err != nil && agent.Status(err) != http.StatusNotFound:
		e.err, e.pause = err, min(max(2*e.pause, firstRetry), compareAfter)
		e.retry = time.Now().Add(e.pause)
		time.AfterFunc(e.pause, s.inbox.notify)
	case e.queued: // it may have started since
		e.machine, e.onIPv6, e.err = worker.Machine{}, worker.Machine{}, nil
	default:
		delete(s.known, e.id)
	}
}

// awaitNew waits until each new or changed container has been inspected, or until the deadline.
func (s *source) awaitNew(ctx context.Context, deadline time.Time) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for _, e := range s.known {
		for e.err == errNotInspected && s.known[e.id] == e {
			select {
			case result := <-s.results:
				s.apply(result)
				s.startInspections(ctx)
			case <-ctx.Done():
				return
			}
		}
	}
}
