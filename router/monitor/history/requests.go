package history

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

const (
	maxSampledApps   = 100    // in one sample; each region gets an equal share, and at least one
	maxSampledCounts = 30_000 // in all samples; the oldest samples make room
)

// requestSample has the requests of one minute.
type requestSample struct {
	AtMS int64        `json:"at_unix_ms"`
	Apps []sampledApp `json:"apps"`
}

type sampledApp struct {
	requestcount.Key
	requestcount.Counts
}

// RequestPoint has the requests of an app in a region at one time.
type RequestPoint struct {
	AtMS     int64   `json:"at_unix_ms"`
	Requests float64 `json:"requests_per_second" doc:"at all edges; the mean of the step's minutes that had requests"`
	Errors   float64 `json:"errors_per_second"`
}

// observeRequests records a sample if this minute has none yet. It prefers the apps with the most errors, and
// the counts of a region's own edges.
func (l *Log) observeRequests(f *overview.Fleet, nowMS int64) {
	minute := requestcount.Window.Milliseconds()
	if n := len(l.state.samples); n > 0 && l.state.samples[n-1].AtMS/minute == nowMS/minute {
		return
	}
	sample := requestSample{AtMS: nowMS}
	share := max(1, maxSampledApps/max(1, len(f.Regions)))
	used := map[string]int{}
	for _, foreign := range []bool{false, true} {
		for _, a := range f.Requests {
			if a.App != "" && a.Foreign == foreign && used[a.Region] < share {
				used[a.Region]++
				sample.Apps = append(sample.Apps, sampledApp{a.Key, a.Counts})
			}
		}
	}
	if len(sample.Apps) > 0 {
		l.commit(record{Requests: &sample})
	}
}

// addSample appends a sample. If the clock was set back, it replaces the samples that are later.
func (s *state) addSample(sample requestSample) {
	for n := len(s.samples); n > 0 && s.samples[n-1].AtMS >= sample.AtMS; n-- {
		s.sampled -= len(s.samples[n-1].Apps)
		s.samples = s.samples[:n-1]
	}
	s.samples = append(s.samples, sample)
	s.sampled += len(sample.Apps)
	for s.sampled > maxSampledCounts {
		s.dropOldestSample()
	}
}

func (s *state) dropOldestSample() {
	s.sampled -= len(s.samples[0].Apps)
	s.samples[0] = requestSample{}
	s.samples = s.samples[1:]
}

// requestCurves returns an app's requests since a time by region, and the time span of one point. The span
// is so long that a curve has about curvePoints at most.
func (l *Log) requestCurves(app string, fromMS, toMS int64) (curves map[string][]RequestPoint, stepMS int64) {
	l.mu.Lock()
	samples := slices.Clone(l.state.samples)
	l.mu.Unlock()
	samples = slices.DeleteFunc(samples, func(s requestSample) bool { return s.AtMS < fromMS })
	if len(samples) > 0 {
		fromMS = samples[0].AtMS
	}
	minute := requestcount.Window.Milliseconds()
	stepMS = (max(0, toMS-fromMS)/(curvePoints*minute) + 1) * minute
	curves = map[string][]RequestPoint{}
	minutes := map[string]float64{} // in the last point of each curve
	for _, sample := range samples {
		for region, counts := range sample.byRegion(app) {
			curve := curves[region]
			if len(curve) == 0 || curve[len(curve)-1].AtMS/stepMS != sample.AtMS/stepMS {
				curve = append(curve, RequestPoint{AtMS: sample.AtMS})
				minutes[region] = 0
			}
			minutes[region]++
			p := &curve[len(curve)-1]
			p.Requests += (requestcount.PerSecond(counts.Requests) - p.Requests) / minutes[region]
			p.Errors += (requestcount.PerSecond(counts.Errors) - p.Errors) / minutes[region]
			curves[region] = curve
		}
	}
	return curves, stepMS
}

func (s requestSample) byRegion(app string) map[string]requestcount.Counts {
	out := map[string]requestcount.Counts{}
	for _, a := range s.Apps {
		if a.App == app {
			out[a.Region] = out[a.Region].Plus(a.Counts)
		}
	}
	return out
}
