package core

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/probe"
)

const (
	// The findings are published at most once a second, and less often if there are many.
	publishEvery    = time.Second
	pausePerFinding = 100 * time.Microsecond

	maxReportedFindings = 200
	maxReportedPaths    = 100
)

// published has the results of the probes, as the report and the file show them.
type published struct {
	findings []probe.Finding // the home's first
	closed   []probe.ClosedPath
	open     []string // the regions whose ports answer, sorted

	outdated bool
	nextAt   time.Duration // the earliest time of the next update
	changed  bool          // see TakeChanged
}

func (p *published) dueAt() time.Duration {
	if p.outdated {
		return p.nextAt
	}
	return probe.Never
}

func (p *Probes) publishFindings() {
	p.published.outdated = p.prober.TakeNews() || p.published.outdated
	if p.clock < p.published.dueAt() {
		return
	}
	findings := p.prober.Findings()
	isAbroad := func(f probe.Finding) int {
		if f.Region == p.c.Place.Home {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(findings, func(a, b probe.Finding) int { return isAbroad(a) - isAbroad(b) })
	pause := publishEvery + time.Duration(len(findings))*pausePerFinding
	p.published = published{findings: findings, closed: p.prober.ClosedPaths(), nextAt: p.clock + pause, changed: true}
	p.published.open = slices.DeleteFunc(p.prober.Reached(), func(region string) bool { return !p.prober.IsOpen(region) })
	p.c.reportChanged = true
}

// TakeChanged reports whether the results of Findings and Encode have changed since the
// last call.
func (p *Probes) TakeChanged() bool {
	changed := p.published.changed
	p.published.changed = false
	return changed
}

// Findings returns how many machines have the evidence of a probe against them, and how many paths are closed.
func (p *Probes) Findings() (machines, closedPaths int) {
	for _, path := range p.published.closed {
		if !path.HostAnswers {
			closedPaths++
		}
	}
	return len(p.published.findings), closedPaths
}

// describe adds the findings to a report. One entry stands for all machines of an unreachable host.
func (p *Probes) describe(report *routerv1.EdgeReport) {
	var last probe.Finding
	for _, f := range p.published.findings {
		if f.Finding == evidence.Unreachable {
			f = probe.Finding{Key: probe.Key{Region: f.Region, Worker: f.Worker}, Address: f.Address, Finding: f.Finding}
		}
		if f == last {
			continue
		}
		last = f
		report.ProbeFindingCount++
		if len(report.ProbeFindings) < maxReportedFindings {
			report.ProbeFindings = append(report.ProbeFindings, &routerv1.ProbeFinding{
				Region: f.Region, Worker: f.Worker, Machine: f.ID, Address: f.Address.String(), Finding: f.Finding.Name(),
			})
		}
	}
	for _, path := range p.published.closed[:min(len(p.published.closed), maxReportedPaths)] {
		report.ClosedPaths = append(report.ClosedPaths, &routerv1.ClosedPath{
			Region: path.Region, App: path.App, Worker: path.Worker, Address: path.Socket.String(),
			Refused: path.Refused, HostAnswers: path.HostAnswers,
		})
	}
	report.OpenRegions = p.published.open[:min(len(p.published.open), maxReportedPaths)]
}

// savedFinding is an entry of the file of findings, which is a JSON array. Each entry says that its region has
// been reached, and one without an app says no more than that.
type savedFinding struct {
	App     string     `json:"app,omitempty"`
	Region  string     `json:"region"`
	Worker  string     `json:"worker,omitempty"`
	ID      string     `json:"id,omitempty"`
	Address netip.Addr `json:"address,omitzero"`
	Finding string     `json:"finding,omitempty"`
}

type savedKey struct {
	app     string
	machine probe.Key
	address netip.Addr
}

// Encode returns the content of the file of findings. It leaves out unreachable hosts of other
// regions: those come last anyway, and may be a whole fleet.
func (p *Probes) Encode() []byte {
	saved := []savedFinding{}
	for _, region := range p.prober.Reached() {
		saved = append(saved, savedFinding{Region: region})
	}
	for _, f := range p.published.findings {
		if f.Finding != evidence.Unreachable || f.Region == p.c.Place.Home {
			saved = append(saved, savedFinding{f.App, f.Region, f.Worker, f.ID, f.Address, f.Finding.Name()})
		}
	}
	data, _ := json.Marshal(saved) // strings and addresses always marshal
	return data
}

// Load takes the result of Encode. Call it between Start and Core.Load.
func (p *Probes) Load(data []byte) error {
	var saved []savedFinding
	if err := json.Unmarshal(data, &saved); err != nil {
		return fmt.Errorf("decode the findings: %w", err)
	}
	p.saved = map[savedKey]evidence.Finding{}
	for _, f := range saved {
		p.prober.Reach(f.Region)
		p.saved[savedKey{f.App, probe.Key{Region: f.Region, Worker: f.Worker, ID: f.ID}, f.Address}] = evidence.Named(f.Finding)
	}
	p.published.outdated = len(saved) > 0 // a machine may be confirmed or gone before it is probed
	return nil
}
