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
	e, err := s.client.connect(ctx)
	if err != nil {
		return err
	}
	// Both engines answer before they subscribe. With "since", they send what happens in between.
	stream, err := e.events(ctx, url.Values{"since": {timestamp(time.Now())}}, actions...)
	if err != nil {
		return err
	}
	defer stream.Close()
	s.inbox.setWatching(true)
	defer s.inbox.setWatching(false)
	changed()

	report := func(id string, sent signals) {
		s.inbox.put(id, sent)
		changed()
	}
	each := func(ev event) { report(ev.container(), ev.signals()) }
	if e.podman {
		p := newPodman(e, report)
		each = p.event
		var polls sync.WaitGroup
		defer polls.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		polls.Go(func() { p.run(ctx) })
	}
	return cmp.Or(e.readEvents(stream, each), fmt.Errorf("%s has closed its stream of events: start it again", e.host))
}

// maxNews bounds the inbox while nobody lists. Beyond it, news count as missed.
const maxNews = 10_000

// inbox collects the containers that have changed. It is safe for concurrent use.
type inbox struct {
	mu       sync.Mutex
	news     map[string]signals // by container id
	watching bool
	complete bool // no event was missed since the last take
}

func (b *inbox) setWatching(on bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.watching, b.complete = on, false
}

func (b *inbox) put(id string, sent signals) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.news) >= maxNews {
		b.complete = false
		return
	}
	if b.news == nil {
		b.news = map[string]signals{}
	}
	if b.news[id] == nil {
		b.news[id] = signals{}
	}
	maps.Copy(b.news[id], sent)
}

// take empties the inbox. If missed is true, any other container may have changed too.
func (b *inbox) take() (news map[string]signals, missed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	news, missed = b.news, !b.complete
	b.news, b.complete = nil, b.watching
	return news, missed
}
