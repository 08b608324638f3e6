package docker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"sync"
	"time"
)

// actions are the events after which a container may be another machine than before. The engine
// sends no others, so the three exec events of each HEALTHCHECK in Docker cost nothing.
var actions = []string{
	"start", "kill", "die", "destroy", "pause", "unpause", "rename", "health_status", "connect", "disconnect",
	"died", "remove", "exec_died", // Podman's
}

func (s *source) watch(ctx context.Context, changed func()) error {
	if a := s.client.activation; a != nil {
		a.await(ctx)
	}
	e, err := s.client.connect(ctx)
	if err != nil {
		return err
	}
	// Both engines answer before they subscribe. With "since", they send what happens in between.
	query := url.Values{"since": {timestamp(time.Now())}}
	defer s.inbox.setWatcher(nil)
	each := func(ev event) { s.inbox.put(ev.container(), s.cfg.news(ev)) }
	if e.podman {
		s.inbox.setWatcher(changed) // Podman 5.2 answers only when it has the first event
		p := newPodman(e, s.cfg, s.inbox.put)
		each = p.event
		var polls sync.WaitGroup
		defer polls.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		polls.Go(func() { p.run(ctx) })
	}
	stream, err := e.events(ctx, query, actions...)
	if err != nil {
		return err
	}
	defer stream.Close()
	if !e.podman {
		s.inbox.setWatcher(changed)
	}
	return cmp.Or(e.readEvents(stream, each), fmt.Errorf("%s closed its event stream: start Docker or Podman again", e.host))
}

// news is what the events since the last list say about one container.
type news struct {
	// considered means that an event had the labels of a machine. The event "start" has the labels
	// in both engines; those of networks and some of Podman's do not.
	considered bool
	sent       signals
	died       time.Time // zero if it has not
}

func (cfg Config) news(ev event) news {
	n := news{considered: cfg.considers(ev.Actor.Attributes), sent: ev.signals()}
	if ev.Action == "die" || ev.Action == "died" {
		n.died = time.Unix(0, ev.TimeNano)
	}
	return n
}

// maxNews bounds the inbox while nobody lists. Beyond it, news count as missed.
const maxNews = 10_000

// inbox collects the containers that have changed. It is safe for concurrent use.
type inbox struct {
	mu       sync.Mutex
	news     map[string]news // by container id
	changed  func()          // nil while nobody watches
	complete bool            // no event was missed since the last take
}

// setWatcher marks the beginning of a watch, or with nil its end.
func (b *inbox) setWatcher(changed func()) {
	b.mu.Lock()
	b.changed, b.complete = changed, false
	b.mu.Unlock()
	b.notify()
}

func (b *inbox) isWatched() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.changed != nil
}

// notify asks for a list.
func (b *inbox) notify() {
	b.mu.Lock()
	changed := b.changed
	b.mu.Unlock()
	if changed != nil {
		changed()
	}
}

func (b *inbox) put(id string, n news) {
	defer b.notify()
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.news) >= maxNews {
		b.complete = false
		return
	}
	if b.news == nil {
		b.news = map[string]news{}
	}
	old, sent := b.news[id], signals{}
	maps.Copy(sent, old.sent)
	maps.Copy(sent, n.sent)
	b.news[id] = news{considered: n.considered || old.considered, sent: sent, died: cmp.Or(n.died, old.died)}
}

// take empties the inbox. If missed is true, any other container may have changed too.
func (b *inbox) take() (all map[string]news, missed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	all, missed = b.news, !b.complete
	b.news, b.complete = nil, b.changed != nil
	return all, missed
}
