// Package benchcmd has the flags, help and output of `firebreak bench`. Package offer makes the
// load.
package benchcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/lab/bench/offer"
)

// Command returns `firebreak bench`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "bench", Short: "Offer load to a running federation and measure it", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(
		command(offer.Publish, "Write machines on every region node in turn",
			"  firebreak bench publish --rate 50 --duration 10s",
			`Write machines on every region node in turn, one per operation, each time with a
new value; they are withdrawn at the end.`),
		command(offer.Query, "Run a SELECT through the routers",
			"  firebreak bench query --rate 100 --duration 10s",
			`Run a SELECT through the routers. An answer that some region is missing from is
a failure.`),
		command(offer.Lookup, "Ask the routers where an app runs",
			"  firebreak bench lookup --rate 1000 --duration 10s",
			`Ask the routers where an app runs. An answer that is not complete is a failure.`),
		command(offer.Watch, "Write machines and wait until a watch through a router shows them",
			"  firebreak bench watch --rate 10 --duration 10s",
			`Write machines as publish does, and wait until a watch of their app through a
router shows each: the whole way from worker to edge.`))
	return c
}

// flags of every kind of load.
type flags struct {
	offer.Config
	output string
}

func command(kind offer.Kind, short, example, long string) *cobra.Command {
	f := flags{Config: offer.Config{Kind: kind}}
	c := &cobra.Command{
		Use: string(kind), Short: short, Args: cobra.NoArgs,
		Long: long + `

Operations begin when they are due, whether or not the former ones have ended,
and latency counts from then. Exit code 1: some failed, were not begun in time,
or were not taken back.`,
		Example: example,
		RunE:    func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	s, t := c.Flags(), &f.Target
	s.StringSliceVar(&t.Routers, "router", nil, "host:port of routers (default all of the dev federation)")
	s.StringSliceVar(&t.Nodes, "node", nil,
		"host:port of region nodes to write on (default all of the dev federation)")
	s.StringVar(&t.Identity.Cert, "cert", "", "certificate to call with")
	s.StringVar(&t.Identity.Key, "key", "", "its key")
	s.StringVar(&t.Identity.CA, "ca", "", "authorities of the fleet")
	s.StringVar(&t.Dev, "dev", "",
		"directory of a dev federation (default $FIREBREAK_DEV, else firebreak/dev in $XDG_STATE_HOME)")
	s.Float64Var(&f.Rate, "rate", 10, "operations per second")
	s.DurationVar(&f.Duration, "duration", 10*time.Second, "how long to offer them")
	s.IntVar(&f.Workers, "workers", 64, "operations at once; more wait, and are late")
	s.DurationVar(&f.Timeout, "timeout", 5*time.Second, "of one operation")
	s.StringVarP(&f.output, "output", "o", "table", "table or json")
	s.StringVar(&f.App, "app", "bench", "app that is written, or asked for")
	if kind == offer.Query {
		s.StringVar(&f.SQL, "sql", "SELECT count(*) FROM fleet_current", "the SELECT")
	}
	return c
}

func (f *flags) check() error {
	var errs []error
	if f.Rate <= 0 || f.Rate > 1e6 {
		errs = append(errs, fmt.Errorf("--rate %v: want operations per second, above 0 and up to 1,000,000", f.Rate))
	}
	if f.Duration <= 0 || f.Timeout <= 0 {
		errs = append(errs, errors.New("--duration and --timeout: want a time above zero"))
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
	if isTerminal(stderr) {
		erase, end = "\r\x1b[K", ""
	}
	f.Progress = func(p offer.Progress) {
		fmt.Fprintf(stderr, "%s%s %v of %v: %d done, %d failed; last second p50 %v, p99 %v%s",
			erase, f.Kind, p.Elapsed.Round(time.Second), f.Duration, p.Done, p.Failed,
			p.P50.Round(10*time.Microsecond), p.P99.Round(10*time.Microsecond), end)
	}
	r, err := offer.Run(c.Context(), f.Config)
	if err != nil {
		return err
	}
	fmt.Fprint(stderr, erase)
	if err := f.print(c.OutOrStdout(), r); err != nil || r.Good() {
		return err
	}
	return exit.With(exit.Failed,
		fmt.Errorf("%d of %d operations failed, %d were not begun in time", r.Failed, r.Sent, r.Unsent))
}

func isTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

func (f *flags) print(w io.Writer, r offer.Report) error {
	if f.output == "json" {
		enc := json.NewEncoder(w)
		enc.SetEscapeHTML(false)
		return enc.Encode(r)
	}
	var b strings.Builder
	if r.Good() {
		fmt.Fprintf(&b, "%s: %d in %.1f s, %.1f/s; ", r.Load, r.Sent, r.Seconds, *r.PerSecond)
		fmt.Fprintf(&b, "from when each was due: p50 %.2f ms, p99 %.2f ms, longest %.2f ms\n", *r.P50, *r.P99, *r.Max)
	} else {
		fmt.Fprintf(&b, "%s: %d of %d failed, %d not begun; no rate, for it would be that of the part that works\n",
			r.Load, r.Failed, r.Sent, r.Unsent)
	}
	for _, fault := range r.Errors {
		fmt.Fprintf(&b, "%6d  %s\n", fault.Count, fault.Error)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
