package hostdeploy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/deploy/compose"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/edgewait"
)

// host is a worker with Docker, Compose, a node and one edge.
type host struct {
	t *testing.T

	mu                sync.Mutex
	services          map[string]object
	top               object // the other keys of the project
	lacksVariable     bool
	boxes             []*box
	made              int
	images, registry  map[string]string // ids by tag
	networks, volumes map[string]map[string]string
	inVolumes         map[string][]byte

	edgeIsDown bool
	notCounted []edgewait.Reason
	idle       bool // no request comes
	mustServe  bool // web must have a container with traffic after each call
	proc       string

	events []string // the calls that change traffic or containers
}

const web = `"ports": [{"target": 8080}], "networks": {"default": null}`

// onHost runs a test in a bubble, on a host where web runs the release v1, and v2 has been pulled.
func onHost(t *testing.T, test func(h *host)) {
	synctest.Test(t, func(t *testing.T) {
		h := &host{
			t: t, services: map[string]object{}, images: map[string]string{}, registry: map[string]string{}, inVolumes: map[string][]byte{},
			top:      object{"networks": object{"default": object{"name": "shop_default"}}},
			networks: map[string]map[string]string{"shop_default": {composeLabel + "config-hash": hashOf(object{"name": "shop_default"})}},
			volumes:  map[string]map[string]string{}, mustServe: true,
		}
		h.runs("web", "v1", web)
		h.images["shop-web"] = "v2"
		test(h)
	})
}

func (h *host) parse(keys string) (o object) {
	if err := json.Unmarshal([]byte("{"+keys+"}"), &o); err != nil {
		h.t.Fatal(err)
	}
	return o
}

// define sets a service's release and keys.
func (h *host) define(service, release, keys string) {
	h.services[service] = h.parse(keys)
	h.images["shop-"+service] = release
}

// runs also runs 'docker compose up'.
func (h *host) runs(service, release, keys string) {
	h.define(service, release, keys)
	h.up(service)
	h.events = nil
}

func (h *host) event(format string, args ...any) {
	h.events = append(h.events, fmt.Sprintf(format, args...))
}

func (h *host) isHealthy(b *box) bool {
	return b.hasPort && b.status == "running" && b.image != "never-ready"
}
func (h *host) isServed(b *box) bool { return h.isHealthy(b) && !b.drained }

// process is one run of the command.
type process struct {
	*host
	before func(call int, line string) error // an error takes the place of the call
	slow   func(ctx context.Context, args []string)
	calls  int

	result Result
	output string // the progress and the error
	err    error
}

func (p *process) call(ctx context.Context, line string, effect func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls++
	if p.before != nil {
		if err := p.before(p.calls, line); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err := effect()
	if p.mustServe && !slices.ContainsFunc(p.of("web"), p.isServed) {
		p.t.Errorf("no container is served after %q: %v", line, p.events)
	}
	return err
}

func (p *process) deploy(ctx context.Context, req Request) *process {
	req.Timeout = time.Minute
	req.Pause = 2 * time.Second
	req.DrainTimeout = 90 * time.Second
	time.Sleep(time.Second) // no two runs begin in the same instant
	p.events = nil
	var progress strings.Builder
	d := &deployer{Request: req, docker: p, node: p, progress: &serial{to: &progress}, proc: p.proc, lock: func(string) error { return nil }}
	p.err = d.run(ctx)
	p.result = d.result
	p.output = fmt.Sprint(progress.String(), p.err)
	return p
}

func (h *host) deploy(req Request) *process { return (&process{host: h}).deploy(h.t.Context(), req) }

func named(services ...string) Request { return Request{Services: services} }

func (p *process) succeeds(words ...string) *process { p.t.Helper(); return p.ends(false, words) }
func (p *process) fails(words ...string) *process    { p.t.Helper(); return p.ends(true, words) }

func (p *process) ends(fails bool, words []string) *process {
	p.t.Helper()
	if (p.err != nil) != fails || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(p.output, w) }) {
		p.t.Errorf("want failure %v with %q, got:\n%s", fails, words, p.output)
	}
	return p
}

func (h *host) did(want string) {
	h.t.Helper()
	if got := strings.Join(h.events, "; "); got != want {
		h.t.Errorf("events:\ngot  %s\nwant %s", got, want)
	}
}

// has checks the releases of a service's containers. All must have their full traffic, and no note may be left.
func (h *host) has(service string, want ...string) {
	h.t.Helper()
	var got []string
	for _, b := range h.of(service) {
		got = append(got, b.image)
		if b.status != "running" || b.drained || b.share != 0 {
			h.t.Errorf("%s is left as %+v", b.name, *b)
		}
	}
	if !slices.Equal(got, want) {
		h.t.Errorf("%s has the releases %v, want %v", service, got, want)
	}
	for name := range h.volumes {
		if strings.HasPrefix(name, "firebreak-deploy") {
			h.t.Errorf("the note %s is left", name)
		}
	}
}

func (p *process) identify(context.Context) (region, worker string, err error) {
	return "iad", "iad-1", nil
}

func (p *process) machines(ctx context.Context) (states map[string]machineState, err error) {
	states = map[string]machineState{}
	return states, p.call(ctx, "machines", func() error {
		for _, b := range p.boxes {
			if b.hasPort && b.status == "running" {
				states[b.name] = machineState{drained: b.drained, healthy: p.isHealthy(b)}
			}
		}
		return nil
	})
}

func (p *process) fullShare(ctx context.Context, names []string) (percent float64, err error) {
	err = p.call(ctx, "full share", func() error {
		all := slices.DeleteFunc(p.of(p.find(names[0]).labels[composeLabel+"service"]), func(b *box) bool { return !p.isServed(b) })
		percent = 100 * float64(len(names)) / float64(len(all))
		return nil
	})
	return percent, err
}

func (p *process) setShare(ctx context.Context, cs compose.Containers, percent float64) error {
	return p.call(ctx, "share", func() error {
		p.event("share %g", percent)
		for _, name := range cs.Names() {
			if p.find(name).share = percent; percent == noLimit {
				p.find(name).share = 0
			}
		}
		return nil
	})
}

func (p *process) setDrained(ctx context.Context, name string, drained bool) error {
	line := map[bool]string{true: "drain ", false: "undrain "}[drained] + name
	return p.call(ctx, line, func() error {
		p.event("%s", line)
		p.find(name).drained = drained
		return nil
	})
}

func (p *process) wait(ctx context.Context, goal edgewait.Goal, names []string, timeout time.Duration) ([]string, error) {
	line := map[edgewait.Goal]string{edgewait.Ready: "ready ", edgewait.Served: "served ", edgewait.Gone: "gone "}[goal] + strings.Join(names, " ")
	reached := true
	err := p.call(ctx, line, func() error {
		if goal != edgewait.Ready {
			p.event("%s", line)
			reached = !p.edgeIsDown
		}
		for _, name := range names {
			reached = reached && p.isServed(p.find(name)) != (goal == edgewait.Gone)
		}
		return nil
	})
	if err != nil || reached {
		return []string{"edge-iad"}, err
	}
	return nil, errors.Join(backoff.Wait(ctx, timeout), errors.New("still waiting for "+line))
}

func (p *process) uncounted(context.Context, []string) ([]edgewait.Reason, error) {
	return p.notCounted, nil
}

func (p *process) judge(names []string) judge {
	return &fakeJudge{host: p.host, name: names[0], since: len(p.events)}
}

// fakeJudge finds the release "500" worse at once, and "late-500" once the deploy has drained a container.
type fakeJudge struct {
	*host
	name  string
	since int // the events before it
	worse bool
}

func (j *fakeJudge) Run(ctx context.Context) error {
	for backoff.Wait(ctx, 900*time.Millisecond) == nil {
		j.mu.Lock()
		b := j.find(j.name)
		late := slices.ContainsFunc(j.events[j.since:], func(e string) bool { return strings.HasPrefix(e, "drain") })
		j.worse = b != nil && (b.image == "500" || b.image == "late-500" && late)
		j.mu.Unlock()
		if j.worse {
			return edgewait.ErrWorse
		}
	}
	return nil
}

func (j *fakeJudge) AwaitStep(ctx context.Context, _ bool) error {
	return backoff.Wait(ctx, time.Second)
}

func (j *fakeJudge) Verdict() edgewait.Verdict {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch old := (edgewait.Counts{Requests: 90}); {
	case j.idle:
		return edgewait.Verdict{Outcome: edgewait.Unknown}
	case j.worse:
		return edgewait.Verdict{Outcome: edgewait.Worse, New: edgewait.Counts{Requests: 5, Errors: 5}, Old: old}
	default:
		return edgewait.Verdict{Outcome: edgewait.Good, New: edgewait.Counts{Requests: 5}, Old: old}
	}
}
