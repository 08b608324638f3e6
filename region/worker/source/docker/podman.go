package docker

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// Podman spends about 1 ms on each container of a list, so these pauses keep it below 5 % of a core.
const (
	pollEvery        = 200 * time.Millisecond
	pollPerContainer = 20 * time.Millisecond
)

const pollWithin = 10 * time.Second

// podman makes up for two events that Podman lacks. It sends none when a container is told to stop,
// only when it has exited. And Podman 4.3 sends health_status when a HEALTHCHECK begins, and
// exec_died when it ends, but stores the result only after both.
type podman struct {
	engine engine
	cfg    Config
	report func(id string, n news)

	checking map[string]bool // ids of containers whose HEALTHCHECK has begun; owned by event
}

func newPodman(e engine, cfg Config, report func(string, news)) *podman {
	return &podman{engine: e, cfg: cfg, report: report, checking: map[string]bool{}}
}

func (p *podman) event(ev event) {
	id := ev.container()
	switch ev.Action {
	case "exec_died":
		if p.checking[id] {
			// The later looks are for a busy host. After them, the next HEALTHCHECK shows the result.
			for _, after := range []time.Duration{30 * time.Millisecond, 300 * time.Millisecond, 3 * time.Second} {
				time.AfterFunc(after, func() { p.report(id, news{}) })
			}
		}
		delete(p.checking, id)
		return
	case "health_status":
		p.checking[id] = true
	case "remove":
		delete(p.checking, id)
	}
	p.report(id, p.cfg.news(ev))
}

// run looks for containers that have begun to stop, until ctx ends. It uses Podman's own list, which
// costs half as much as the one in Docker's format.
func (p *podman) run(ctx context.Context) {
	var all []podmanState
	stopping := map[string]bool{}
	for backoff.Wait(ctx, pollEvery+pollPerContainer*time.Duration(len(all))) == nil {
		asked := time.Now()
		states, err := p.engine.podmanStates(ctx)
		if err != nil {
			continue // if Podman is down, its stream of events ends too
		}
		before := stopping
		all, stopping = states, map[string]bool{}
		for _, c := range all {
			stopping[c.ID] = c.State == "stopping"
			if stopping[c.ID] && !before[c.ID] {
				p.report(c.ID, news{sent: signals{ownStopSignal: asked}})
			}
		}
	}
}

type podmanState struct{ ID, State string }

func (e engine) podmanStates(ctx context.Context) (all []podmanState, err error) {
	ctx, cancel := context.WithTimeout(ctx, pollWithin)
	defer cancel()
	e.prefix = "/v4.0.0/libpod"
	err = e.decode(ctx, "/containers/json", map[string][]string{"all": {"true"}}, &all)
	return all, err
}
