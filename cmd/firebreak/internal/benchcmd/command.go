// Package benchcmd has the flags, help and output of `firebreak bench`. Package benchload makes the
// load.
package benchcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/dev/benchload"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/screen"
)

// Command returns `firebreak bench`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "bench", Short: "Put load on a running fleet, and measure its latency", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(
		command(benchload.Publish, "Publish test machines on every region node in turn",
			"  firebreak bench publish --rate 50 --duration 10s",
			`Publish test machines on every region node in turn. Each operation writes one
machine with a changed value. The test machines are removed at the end.`),
		command(benchload.Query, "Run a SELECT through the routers",
			"  firebreak bench query --rate 100 --duration 10s",
			`Run a SELECT through the routers. An answer with a missing region counts as a
failure.`),
		command(benchload.Lookup, "Ask the routers where an app runs",
			"  firebreak bench lookup --rate 1000 --duration 10s",
			`Ask the routers where an app runs. A partial answer counts as a failure.`),
		command(benchload.Watch, "Measure how long a published machine takes to appear at a router",
			"  firebreak bench watch --rate 10 --duration 10s",
			`Write machines as 'bench publish' does, and wait until each appears in a watch
of their app at a router. This measures the whole path from worker to edge.`))
	return c
}

// flags of every kind of load.
type flags struct {
	benchload.Config
	output string
}

func command(kind benchload.Kind, short, example, long string) *cobra.Command {
	f := flags{Config: benchload.Config{Kind: kind}}
	c := &cobra.Command{
		Use: string(kind), Short: short, Args: cobra.NoArgs,
		Long: long + `

Operations start on schedule, whether or not earlier ones have finished, and
latency is measured from the scheduled time. Exits with 1 if some operations
failed, did not start in time, or could not be cleaned up.`,
		Annotations: jsonhelp.Section(reportJSON),
		Example:     example,
		RunE:        func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	s, t := c.Flags(), &f.Target
	s.StringSliceVar(&t.Routers, "router", nil, "host:port of routers (default: all in the dev fleet)")
	s.StringSliceVar(&t.Nodes, "node", nil,
		"host:port of region nodes to write on (default: all in the dev fleet)")
	s.StringVar(&t.Identity.Cert, "cert", "", "client certificate file")
	s.StringVar(&t.Identity.Key, "key", "", "key file of the client certificate")
	s.StringVar(&t.Identity.CA, "ca", "", "CA certificate file of the fleet")
	s.StringVar(&t.Dev, "dev", "",
		"directory of a dev fleet (default $FIREBREAK_DEV, else firebreak/dev in $XDG_STATE_HOME)")
	s.Float64Var(&f.Rate, "rate", 10, "operations per second")
	s.DurationVar(&f.Duration, "duration", 10*time.Second, "how long to run")
	s.IntVar(&f.Workers, "workers", 64, "maximum number of concurrent operations; additional operations are queued")
	s.DurationVar(&f.Timeout, "timeout", 5*time.Second, "time limit for one operation")
	s.StringVarP(&f.output, "output", "o", "table", "output format: table or json")
	s.StringVar(&f.App, "app", "bench", "app to write or look up")
	if kind == benchload.Query {
		s.StringVar(&f.SQL, "sql", "SELECT count(*) FROM fleet_current", "the SELECT to run")
	}
	return c
}

func (f *flags) check() error {
	var errs []error
	if f.Rate <= 0 || f.Rate > 1e6 {
		errs = append(errs, fmt.Errorf("--rate %v: want operations per second, above 0 and up to 1,000,000", f.Rate))
	}
	if f.Duration <= 0 || f.Timeout <= 0 {
		errs = append(errs, errors.New("--duration and --timeout: want a duration above zero"))
	}
	if f.Workers < 1 || f.Workers > 10_000 {
		errs = append(errs, fmt.Errorf("--workers %d is not in 1..10000", f.Workers))
	}
	if f.output != "table" && f.output != "json" {
		errs = append(errs, fmt.Errorf("--output %q: want table or json", f.output))
	}
	return errors.Join(append(errs, fleet.App(f.App).Check())...)
}

func (f *flags) run(c *cobra.Command) error {
	if err := f.check(); err != nil {
		return exit.With(exit.Usage, err)
	}
	// A terminal has one line of progress, which is overwritten. A log gets a line each second.
	stderr, erase, end := c.ErrOrStderr(), "", "\n"
	if screen.Terminal(stderr) != nil {
		erase, end = "\r\x1b[K", ""
	}
	f.Progress = func(p benchload.Progress) {
		fmt.Fprintf(stderr, "%s%s %v of %v: %d done, %d failed; last second p50 %v, p99 %v%s",
			erase, f.Kind, p.Elapsed.Round(time.Second), f.Duration, p.Done, p.Failed,
			p.P50.Round(10*time.Microsecond), p.P99.Round(10*time.Microsecond), end)
	}
	r, err := benchload.Run(c.Context(), f.Config)
	if err != nil {
		return err
	}
	fmt.Fprint(stderr, erase)
	if err := f.print(c.OutOrStdout(), r); err != nil || r.Good() {
		return err
	}
	return exit.With(exit.Failed,
		fmt.Errorf("%d of %d operations failed, %d did not start in time", r.Failed, r.Sent, r.Unsent))
}

func (f *flags) print(w io.Writer, r benchload.Report) error {
	if f.output == "json" {
		enc := json.NewEncoder(w)
		enc.SetEscapeHTML(false)
		return enc.Encode(r)
	}
	var b strings.Builder
	if r.Good() {
		fmt.Fprintf(&b, "%s: %d in %.1f s, %.1f/s; ", r.Load, r.Sent, r.Seconds, *r.PerSecond)
		fmt.Fprintf(&b, "latency from the scheduled start: p50 %.2f ms, p99 %.2f ms, longest %.2f ms\n", *r.P50, *r.P99, *r.Max)
	} else {
		fmt.Fprintf(&b, "%s: %d of %d failed, %d not started; rate and latency are shown only if every operation succeeds\n",
			r.Load, r.Failed, r.Sent, r.Unsent)
	}
	for _, fault := range r.Errors {
		fmt.Fprintf(&b, "%6d  %s\n", fault.Count, fault.Error)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

const reportJSON = `
load, rate, seconds | the kind of load, its requested rate, and its duration
sent, failed | how many operations were sent, and how many failed
unsent | number of operations that did not start in time
errors | one object for each distinct error:
  count, error |
per_second, p50_ms, p99_ms, max_ms | the achieved rate and the latencies; present only if no operation failed
`
