package session

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/load/visitor"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/propagation"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Report is the file of --report. Its keys are a contract:
// see `firebreak dev --help`.
type Report struct {
	TraceTime   *float64                                 `json:"trace_time"`
	Apps        map[fleet.App]AppReport                  `json:"apps"`
	Regions     map[fleet.Region]devfleet.RegionReport   `json:"regions"`
	Propagation map[propagation.Tier]propagation.Summary `json:"propagation_ms"`
	Edges       visitor.Report                           `json:"edges"`
	Faults      []fault.Verdict                          `json:"faults"`
	Versions    map[string]int                           `json:"versions"`   // nodes of each version
	Bytes       map[string]int64                         `json:"bytes"`      // sent inside clusters, by class
	Goroutines  int64                                    `json:"goroutines"` // of all processes
	Checks      []devfleet.Check                         `json:"checks"`
	CPU         float64                                  `json:"cpu_s"`
	Lost        float64                                  `json:"lost_s"`
	RSS         int                                      `json:"rss_bytes"`
	Seed        uint64                                   `json:"seed"`
	OK          bool                                     `json:"ok"`
	Duration    float64                                  `json:"duration_s"`
	Version     string                                   `json:"version"`
}

// AppReport is an app at the end of the run.
type AppReport struct {
	Machines int `json:"machines"`
}

// judge checks the fleet, prints the results, and writes the report.
func (s *session) judge(ctx context.Context) error {
	if s.beforeCheck != nil {
		s.beforeCheck(s.world.Truth())
	}
	if s.beforeHeal != nil {
		if err := s.beforeHeal(ctx, s); err != nil {
			return err
		}
	}
	if err := s.healAll(ctx); err != nil {
		return err
	}
	if err := s.arrive(ctx); err != nil {
		return err
	}
	s.fleet.StopProbes()
	s.say.say("traffic has stopped; running the self-check")
	result := devfleet.CheckAll(ctx, devfleet.CheckConfig{
		World: s.world, Apps: s.apps(), More: s.checkEdges, Within: s.checkWithin, Progress: s.say.say,
	})
	if ctx.Err() != nil {
		return errors.New("the self-check was interrupted and has no result")
	}
	verdicts := s.faults.Judge(ctx, s.say.start)
	for _, v := range verdicts {
		result.Checks = append(result.Checks, devfleet.Check{Name: "fault " + v.Fault, OK: v.OK, Detail: v.Detail})
	}
	s.result = s.makeReport(ctx, result, verdicts)
	for _, c := range result.Checks {
		word := "ok"
		if !c.OK {
			word = "FAILED"
		}
		fmt.Fprintf(s.Out, "%-7s %-24s %s\n", word, c.Name, c.Detail)
	}
	if s.Report != "" {
		if err := s.result.write(s.Report); err != nil {
			return err
		}
	}
	if err := result.Err(); err != nil {
		return fmt.Errorf("self-check: %w", err)
	}
	return nil
}

func (s *session) makeReport(ctx context.Context, result devfleet.Result, verdicts []fault.Verdict) Report {
	r := Report{
		Apps: map[fleet.App]AppReport{}, Regions: result.Regions,
		Propagation: s.tracker.Report(time.Now()), Edges: s.tally.Report(), Checks: result.Checks, Faults: verdicts,
		Seed: s.Seed, OK: result.Err() == nil, Version: s.Version,
		Duration: time.Since(s.say.start).Seconds(), Lost: s.pulse.Total().Seconds(),
	}
	if s.Replay != nil {
		r.TraceTime = new(s.reached.Seconds())
	}
	for app, n := range result.Truth.Apps() {
		r.Apps[app] = AppReport{n}
	}
	s.ask(ctx, &r)
	for _, pid := range slices.Compact(slices.Sorted(slices.Values(append(s.fleet.PIDs(), os.Getpid())))) {
		cpu, rss := real.Usage(pid)
		r.CPU += cpu.Seconds()
		r.RSS += rss
	}
	return r
}

func (r Report) write(file string) error {
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	if err := renameio.WriteFile(file, append(b, '\n'), 0o644); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return nil
}

// silent stands for the version of a node that does not answer.
const silent = "silent"

// askWithin bounds a question to a node. It is long, because the machine may be busy.
const askWithin = 10 * time.Second

// ask asks every node for its version and its metrics. A node that does not answer adds nothing
// to the sums.
func (s *session) ask(ctx context.Context, r *Report) {
	r.Versions, r.Bytes, r.Goroutines = map[string]int{}, map[string]int64{}, int64(runtime.NumGoroutine())
	for _, n := range s.fleet.Plan().Nodes {
		ctx, cancel := context.WithTimeout(ctx, askWithin)
		r.Versions[cmp.Or(s.fleet.Version(ctx, n), silent)]++
		metrics, err := s.fleet.Metrics(ctx, n)
		cancel()
		if err != nil {
			continue // a part of the metrics would mislead
		}
		r.Goroutines += int64(metrics["go_goroutines"]) // none of a node in this process
		for name, v := range metrics {
			if labels, ok := strings.CutPrefix(name, `firebreak_mesh_bytes_sent_total{class="`); ok {
				class, _, _ := strings.Cut(labels, `"`)
				r.Bytes[class] += int64(v)
			}
		}
	}
}
