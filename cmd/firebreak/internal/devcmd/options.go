package devcmd

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/trace"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/session"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
)

// defaultRequests is a rate that a small machine can answer beside everything else.
const defaultRequests = "50/s"

// dataUsage is the help of --data.
const dataUsage = "data directory of the dev fleet (default $" + devfile.EnvDir + ", else firebreak/dev in $XDG_STATE_HOME)"

// flags are the command's flags as they were given.
type flags struct {
	regions                         []string
	workers, globals, routers       int
	seed                            uint64
	data, report                    string
	exitAfter                       time.Duration
	traffic, requestRate, moveRate  string
	brakes                          string
	processes, resume               bool
	trace, traceColumns, traceUntil string
	traceSpeed                      float64
	script, latency                 string
	upgrades                        time.Duration
	flat                            bool
	schema, checkpoints             string
	edges                           string // a number; text, so that the name of a proxy gets a helpful error
	noCanary                        bool
	proxy                           string
}

func (f *flags) register(set *pflag.FlagSet) {
	set.StringSliceVar(&f.regions, "regions", []string{"iad", "ams", "nrt"}, "names of the regions")
	set.IntVar(&f.workers, "workers", 3, "number of workers in each region; the first two are gateways, which connect the region to the rest of the fleet")
	set.IntVar(&f.globals, "globals", 3, "number of global nodes")
	set.IntVar(&f.routers, "routers", 1, "number of routers")
	set.Uint64Var(&f.seed, "seed", 1, "random seed for the simulated changes")
	set.StringVar(&f.data, "data", "", dataUsage)
	set.BoolVar(&f.resume, "resume", false, "continue with the data of the last run instead of deleting it")
	set.BoolVar(&f.processes, "processes", false, "run each node as a separate process")
	set.StringVar(&f.brakes, "brakes", "observe",
		"mode of the guard against mass removals of apps: observe (only report) or enforce; it counts only apps that have run for a minute (a day with --processes)")
	set.StringVar(&f.traffic, "traffic", "20/s", "rate of simulated machine changes, as N/s, or off")
	set.StringVar(&f.requestRate, "requests", defaultRequests,
		"rate of HTTP requests through the edges, as N/s, or off; --trace changes the default to off")
	set.StringVar(&f.moveRate, "migrations", "off",
		"rate of live machine moves between workers, as N/s; one in four goes to another region")
	set.StringVar(&f.trace, "trace", "", "CSV file (plain or gzip) of machine creations and deletions to replay")
	set.StringVar(&f.traceColumns, "trace-columns", "", "column names in the trace, as id=NAME,app=NAME,create=NAME,delete=NAME")
	set.Float64Var(&f.traceSpeed, "trace-speed", 3600, "replay speed, in trace seconds per real second")
	set.StringVar(&f.traceUntil, "trace-until", "", "run the self-check and exit at this trace time, in seconds")
	set.DurationVar(&f.exitAfter, "exit-after", 0, "run the self-check and exit after this duration (default: run until Ctrl-C)")
	set.DurationVar(&f.upgrades, "upgrades", 0,
		"restart one region node at this interval; its machines keep running (default: never)")
	set.StringVar(&f.script, "script", "", "file of timed faults, one per line, such as \"5s kill region iad\"")
	set.StringVar(&f.schema, "schema", "",
		"schema files for every region node: a directory of *.sql, or one file; changes are applied while dev runs")
	set.StringVar(&f.checkpoints, "checkpoints", "",
		"directory for database checkpoints, from which 'firebreak region reseed' restores a region")
	set.StringVar(&f.latency, "latency", "none", "network latency between nodes: none, wan, or a file")
	set.StringVar(&f.proxy, "edge", "", "run 'firebreak edge' with this proxy, which must be installed: "+realproxy.Names())
	set.StringVar(&f.edges, "edges", "",
		"`number` of built-in edges, spread over the regions (default: one in each of the first 3 regions)")
	set.BoolVar(&f.noCanary, "no-canary", false, "send each new row to all regions at once, before an edge of its own region has survived it")
	set.BoolVar(&f.flat, "flat", false, "put all workers into one region, to compare with a flat cluster")
	set.StringVar(&f.report, "report", "", "write a JSON report to this file after the self-check")
}

// parse checks the flags and reports every problem at once. Given has the names of those
// that were given. It touches no file.
func (f flags) parse(given map[string]bool) (session.Config, error) {
	cfg := session.Config{
		Spec: devfleet.Spec{Workers: f.workers, Globals: f.globals, Routers: f.routers},
		Data: f.data, Resume: f.resume, Processes: f.processes, Guest: f.trace == "",
		Enforce: f.brakes == "enforce", NoCanary: f.noCanary, Seed: f.seed, Proxy: realproxy.Kind(f.proxy),
		Script: f.script, Latency: f.latency, Upgrades: f.upgrades,
		ExitAfter: f.exitAfter, Report: f.report, Given: given,
	}
	if f.schema != "" {
		cfg.Schema, _ = filepath.Abs(f.schema) // fails only where there is no working directory
	}
	if f.checkpoints != "" {
		cfg.Checkpoints, _ = filepath.Abs(f.checkpoints)
	}
	for _, r := range f.regions {
		cfg.Spec.Regions = append(cfg.Spec.Regions, fleet.Region(strings.TrimSpace(r)))
	}
	var errs []error
	problem := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if err := cfg.Spec.Check(); err != nil {
		errs = append(errs, err)
	}
	if f.flat && len(errs) == 0 {
		cfg.Spec = cfg.Spec.Flat()
		errs = append(errs, cfg.Spec.Check())
	}
	if f.brakes != "observe" && f.brakes != "enforce" {
		problem("--brakes %q: want observe or enforce", f.brakes)
	}
	if strings.Contains(f.checkpoints, "://") {
		problem("--checkpoints %q: want a directory", f.checkpoints)
	}
	if f.exitAfter < 0 || f.exitAfter == 0 && given["exit-after"] {
		problem("--exit-after %v: want a duration above zero, as in 20s", f.exitAfter)
	}
	if f.upgrades < 0 || f.upgrades == 0 && given["upgrades"] {
		problem("--upgrades %v: want a duration above zero, as in 30s", f.upgrades)
	}
	if f.upgrades > 0 && f.script != "" {
		problem("--upgrades cannot be combined with --script: the restarts would count as effects of the script's faults")
	}
	var err error
	if cfg.Edges, err = f.parseEdges(); err != nil {
		errs = append(errs, err)
	}
	if cfg.Rate, err = parseRate(f.traffic); err != nil {
		problem("--traffic: %w", err)
	}
	cfg.Routes = cfg.Rate > 0 && f.trace == ""
	if cfg.Moves, err = parseRate(f.moveRate); err != nil {
		problem("--migrations: %w", err)
	}
	if f.trace == "" || given["requests"] { // a replay is measured: nothing else runs beside it unasked
		if cfg.Requests, err = parseRate(f.requestRate); err != nil {
			problem("--requests: %w", err)
		}
	}
	if cfg.Data == "" {
		if cfg.Data, err = devfile.DefaultDir(); err != nil {
			errs = append(errs, err)
		}
	}
	if cfg.Replay, err = f.parseReplay(given); err != nil {
		errs = append(errs, err)
	}
	return cfg, errors.Join(errs...)
}

// parseEdges checks --edge and --edges, which are easily mixed up. It returns the number of
// edges, or zero for the default.
func (f flags) parseEdges() (n int, err error) {
	isProxy := func(s string) bool { return slices.Contains(realproxy.Kinds(), realproxy.Kind(s)) }
	var errs []error
	if _, err := strconv.Atoi(f.proxy); err == nil {
		errs = append(errs, fmt.Errorf("--edge %s: want one of %s; for a number of edges, write --edges %[1]s",
			f.proxy, realproxy.Names()))
	} else if f.proxy != "" && !isProxy(f.proxy) {
		errs = append(errs, fmt.Errorf("--edge %q: want one of %s", f.proxy, realproxy.Names()))
	}
	n, err = strconv.Atoi(f.edges)
	if isProxy(f.edges) {
		errs = append(errs, fmt.Errorf("--edges %s: want a number; to run that proxy, write firebreak dev --edge %[1]s",
			f.edges))
	} else if f.edges != "" && (err != nil || n < 1 || n > session.MaxEdges) {
		errs = append(errs, fmt.Errorf("--edges %q: want a number from 1 to %d", f.edges, session.MaxEdges))
	}
	return n, errors.Join(errs...)
}

func (f flags) parseReplay(given map[string]bool) (*session.Replay, error) {
	var errs []error
	if f.trace == "" {
		for _, name := range []string{"trace", "trace-columns", "trace-speed", "trace-until"} {
			if given[name] {
				errs = append(errs, fmt.Errorf("--%s requires --trace FILE", name))
			}
		}
		return nil, errors.Join(errs...)
	}
	r := &session.Replay{File: f.trace, Speed: f.traceSpeed, Until: trace.Never}
	var err error
	if r.Columns, err = trace.ParseColumns(f.traceColumns); err != nil {
		errs = append(errs, fmt.Errorf("--trace-columns: %w", err))
	}
	if !(r.Speed > 0) || math.IsInf(r.Speed, 0) {
		errs = append(errs, fmt.Errorf("--trace-speed %v: want a number above zero", r.Speed))
	}
	if given["trace-until"] {
		if r.Until, err = trace.ParseTime(f.traceUntil); err != nil {
			errs = append(errs, fmt.Errorf("--trace-until: %w", err))
		}
	}
	return r, errors.Join(errs...)
}

// givenIn returns the names of the flags that were given.
func givenIn(set *pflag.FlagSet) map[string]bool {
	out := map[string]bool{}
	set.Visit(func(x *pflag.Flag) { out[x.Name] = true })
	return out
}

// maxRate bounds every rate. No single machine can do more.
const maxRate = 10_000

// parseRate reads a number per second: "N/s", or "off" for zero.
func parseRate(s string) (float64, error) {
	if s == "off" {
		return 0, nil
	}
	number, perSecond := strings.CutSuffix(s, "/s")
	rate, err := strconv.ParseFloat(number, 64)
	if !perSecond || err != nil || !(rate > 0 && rate <= maxRate) {
		return 0, fmt.Errorf("rate %q: want \"off\" or a number per second up to %d, as in \"20/s\"", s, maxRate)
	}
	return rate, nil
}
