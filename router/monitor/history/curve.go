package history

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

const (
	pointEvery  = 30 * time.Second
	maxPoints   = int(Retention/pointEvery) + 1 // the history keeps at most this many points
	curvePoints = 720                           // an answer has at most this many, plus one for the current step
)

// Point has the fleet's figures at one time.
type Point struct {
	AtMS     int64   `json:"at_unix_ms"`
	Machines uint64  `json:"machines" doc:"number of machines, with the last known number for each missing region; the minimum if samples were merged"`
	Updates  float64 `json:"updates_per_second" doc:"updates per second in the fleet; the mean if samples were merged; negative if unknown"`
	P99MS    int64   `json:"propagation_p99_ms" doc:"99th percentile of the propagation time in the slowest region; the maximum if samples were merged; negative if unknown"`
	Missing  int     `json:"missing_regions,omitempty" doc:"number of regions without current data, which updates and propagation leave out; the maximum if samples were merged"`
}

// Curve has the fleet's figures over time. It has no points for a time when the router was down.
type Curve struct {
	Points     []Point `json:"points" doc:"samples, oldest first, one every 30 s while the router ran; for periods over six hours they are merged into at most 721"`
	StepMS     int64   `json:"step_ms" doc:"the time span of one sample in 'points'"`
	KeptFromMS int64   `json:"kept_from_unix_ms" doc:"when this router's history begins"`
}

// Curve returns the figures of the last span.
func (l *Log) Curve(span time.Duration) Curve {
	now := time.Now().UnixMilli()
	l.mu.Lock()
	points, keptFrom := append([]Point{}, l.state.points...), l.state.keptFrom(now)
	l.mu.Unlock()

	points = slices.DeleteFunc(points, func(p Point) bool { return p.AtMS < now-span.Milliseconds() })
	step := ((span-1)/(curvePoints*pointEvery) + 1) * pointEvery
	return Curve{Points: thin(points, step.Milliseconds()), StepMS: step.Milliseconds(), KeptFromMS: keptFrom}
}

// thin combines the points of each step.
func thin(points []Point, stepMS int64) []Point {
	out := []Point{}
	for len(points) > 0 {
		n := 1
		for n < len(points) && points[n].AtMS/stepMS == points[0].AtMS/stepMS {
			n++
		}
		out, points = append(out, combine(points[:n])), points[n:]
	}
	return out
}

// combine returns one point for several. It has the fewest machines and the longest
// propagation, so that a short outage stays visible, and the mean rate of updates.
func combine(points []Point) Point {
	out := points[0]
	var sum, known float64
	for _, p := range points {
		out.Machines, out.P99MS = min(out.Machines, p.Machines), max(out.P99MS, p.P99MS)
		out.Missing = max(out.Missing, p.Missing)
		if p.Updates >= 0 {
			sum, known = sum+p.Updates, known+1
		}
	}
	if known > 0 {
		out.Updates = sum / known
	}
	return out
}

// observeFigures records a point if this step has none yet.
func (l *Log) observeFigures(f *overview.Fleet, nowMS int64) {
	step := pointEvery.Milliseconds()
	if n := len(l.state.points); n > 0 && l.state.points[n-1].AtMS/step == nowMS/step {
		return
	}
	if !slices.ContainsFunc(f.Regions, func(r overview.Region) bool { return r.ByGateway != "" }) {
		return // the router has just started and knows no region yet
	}
	p := Point{AtMS: nowMS, Updates: -1, P99MS: -1}
	var previous uint64
	if n := len(l.state.points); n > 0 {
		previous = l.state.points[n-1].Machines
	}
	p.Machines, p.Missing = l.census.count(f.Regions, previous)
	for _, r := range f.Regions {
		if !r.Covered {
			continue
		}
		p.P99MS = max(p.P99MS, r.P99MS)
		if r.Updates >= 0 && r.Updates < 1e15 { // JSON has no infinity
			p.Updates = max(p.Updates, 0) + r.Updates
		}
	}
	l.commit(record{Point: &p})
}

// addPoint appends a point. If the clock was set back, it replaces the points that are later.
func (s *state) addPoint(p Point) {
	n := len(s.points)
	for n > 0 && s.points[n-1].AtMS >= p.AtMS {
		n--
	}
	s.points = append(s.points[max(0, n+1-maxPoints):n], p)
}
