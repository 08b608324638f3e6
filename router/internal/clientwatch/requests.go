package clientwatch

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// countsLast is how long a client's counts hold. It sends none while it has no requests, or hangs.
const countsLast = 4 * requestcount.SendEvery

// requestCounts has the last counts of each connected client. Safe for concurrent use.
type requestCounts struct {
	mu      sync.Mutex
	clients map[*clientWatch]clientCounts
}

type clientCounts struct {
	at   time.Time
	apps []requestcount.App
}

// set stores a client's counts within the limits. Its certified home decides which of them are foreign.
func (r *requestCounts) set(w *clientWatch, home string, sent []*routerv1.RequestCount) {
	sent = sent[:min(len(sent), requestcount.MaxSent)]
	for _, c := range sent {
		c.Foreign = c.GetRegion() != home
	}
	valid := requestcount.Table{}
	valid.AddProto(sent)
	counts := clientCounts{time.Now(), valid.Apps()}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.clients == nil {
		r.clients = map[*clientWatch]clientCounts{}
	}
	r.clients[w] = counts
}

func (r *requestCounts) remove(w *clientWatch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.clients, w)
}

// Requests returns the sums of all clients' counts in the given regions.
func (s *Server) Requests(regions []fleet.Region) []requestcount.App {
	s.counts.mu.Lock()
	clients := slices.Collect(maps.Values(s.counts.clients))
	s.counts.mu.Unlock()
	sums := requestcount.Table{}
	for _, c := range clients {
		if time.Since(c.at) > countsLast {
			continue
		}
		for _, a := range c.apps {
			for _, release := range a.Releases {
				sums.Add(a.Key, release.Name, release.Windows)
			}
		}
	}
	maps.DeleteFunc(sums, func(key requestcount.Key, _ map[string]requestcount.Windows) bool {
		return !slices.Contains(regions, fleet.Region(key.Region))
	})
	return sums.Apps()
}
