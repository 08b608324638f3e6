package dev

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/audit"
	"github.com/firebreak-dev/firebreak/internal/lab/propagation"
	"github.com/firebreak-dev/firebreak/internal/lab/upgrade"
)

// rehearsal is the flags of `firebreak dev upgrade`, and its result.
type rehearsal struct {
	flags
	from, to, output, version string
	pause                     time.Duration

	rolls []upgrade.Result // up, then back
}

// upgradeCommand returns `firebreak dev upgrade`.
func upgradeCommand(version string) *cobra.Command {
	r := rehearsal{version: version, flags: flags{globals: 3, routers: 2, brakes: "observe", processes: true}}
	cmd := &cobra.Command{
		Use:   "upgrade --from PROGRAM",
		Short: "Rehearse an upgrade and the way back, under traffic",
		Long: `Run a federation of processes with an older program. Restart them one by one with
this program, and then one by one with the older one again. Meanwhile machines
change, edges pass requests, and every node and router is written to or asked.

Exit code 0: no request failed or went to a wrong machine, no answer was older
than 15 seconds, no row was lost, and no deleted row came back. Otherwise it is 1.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return r.run(cmd) },
	}
	f := cmd.Flags()
	f.StringVar(&r.from, "from", "", "the older `program`, such as /usr/bin/firebreak")
	f.StringVar(&r.to, "to", "", "the newer `program` (default: this one)")
	f.StringSliceVar(&r.regions, "regions", []string{"iad", "ams"}, "names of the regions")
	f.IntVar(&r.workers, "workers", 3, "workers of each region")
	f.DurationVar(&r.pause, "pause", 2*time.Second, "between two restarts")
	f.StringVar(&r.traffic, "traffic", "20/s", "invented changes, as N/s")
	f.StringVar(&r.requestRate, "requests", defaultRequests, "requests through the edges, as N/s")
	f.StringVar(&r.moveRate, "migrations", "1/s", "machines that move to another worker, as N/s, or off")
	f.Uint64Var(&r.seed, "seed", 1, "seed of the invented traffic")
	f.StringVarP(&r.output, "output", "o", "table", "table or json")
	return cmd
}

// options checks the flags, and makes the paths of both programs absolute.
func (r *rehearsal) options() (options, error) {
	o, err := r.parse(map[string]bool{"data": true})
	errs := []error{err}
	problem := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if err == nil && (o.rate == 0 || o.requests == 0) {
		problem("--traffic and --requests: want a rate, because an upgrade without traffic shows nothing")
	}
	if r.workers < 2 {
		problem("--workers %d: want at least 2, because a region of one node does not answer while it restarts", r.workers)
	}
	if r.pause < 0 {
		problem("--pause %v: want a time, as in 2s", r.pause)
	}
	if r.output != "table" && r.output != "json" {
		problem("--output %q: want table or json", r.output)
	}
	if r.from == "" {
		problem("--from: want the older program, as in --from /usr/bin/firebreak")
	} else if r.from, err = findProgram(r.from); err != nil {
		problem("--from: %w", err)
	}
	if r.to == "" {
		r.to, err = os.Executable()
	} else {
		r.to, err = findProgram(r.to)
	}
	if err != nil {
		problem("--to: %w", err)
	}
	o.guest = false
	return o, errors.Join(errs...)
}

func findProgram(name string) (string, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		return "", err
	}
	return filepath.Abs(path)
}

func (r *rehearsal) run(cmd *cobra.Command) error {
	o, err := r.options()
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	dir, err := os.MkdirTemp("", "firebreak-upgrade-")
	if err != nil {
		return fmt.Errorf("directory of the federation: %w", err)
	}
	o.data, o.checkpoints = filepath.Join(dir, "fleet"), filepath.Join(dir, "copies")
	if o.schema, err = audit.WriteSchema(dir); err != nil {
		return err
	}
	s := &session{options: o, version: r.version, out: io.Discard, say: newProgress(cmd.ErrOrStderr()), throwAway: true, binary: r.from, drive: r.drive}
	err = s.run(cmd.Context())
	if cmd.Context().Err() != nil {
		return errors.Join(errInterrupted, os.RemoveAll(dir))
	}
	if s.result.Checks != nil {
		err = cmp.Or(r.report(cmd.OutOrStdout(), s.result), err)
	}
	if err != nil {
		return fmt.Errorf("%w\nthe logs of the nodes are in %s", err, o.data)
	}
	return os.RemoveAll(dir)
}

// drive rolls the federation to the newer program and back.
func (r *rehearsal) drive(ctx context.Context, s *session) error {
	u := upgrade.New(upgrade.Config{Fleet: s.world, Copies: s.checkpoints, Requests: s.tally, Pause: r.pause, Say: s.say.say})
	if !s.awaitRequests(ctx) {
		return nil
	}
	for _, program := range []string{r.to, r.from} {
		result, err := u.Roll(ctx, program)
		if ctx.Err() != nil {
			return nil // Ctrl-C
		} else if err != nil {
			return err
		}
		r.rolls = append(r.rolls, result)
	}
	return nil
}

// report prints the result, and returns the checks that failed as an error. Final describes the
// federation after both rolls.
func (r *rehearsal) report(out io.Writer, final report) error {
	up, back := r.rolls[0], r.rolls[1]
	catalogs := upgrade.CheckCatalogs(final.Propagation[propagation.Catalog])
	all := lab.Result{Checks: slices.Concat(up.Checks("up"), back.Checks("back"), []lab.Check{catalogs}, final.Checks)}
	if r.output == "json" {
		enc := json.NewEncoder(out)
		enc.SetIndent("", "  ")
		return errors.Join(enc.Encode(map[string]any{"ok": all.Err() == nil, "up": up, "back": back, "checks": all.Checks}), all.Err())
	}
	rows := [][]string{{fmt.Sprintf("%s to %s", up.From, up.To), "up", "back"}}
	for _, line := range []struct {
		name string
		cell func(upgrade.Result) string
	}{
		{"processes restarted", func(r upgrade.Result) string { return fmt.Sprintf("%d in %.0f s", r.Restarts, r.Seconds) }},
		{"longest restart", func(r upgrade.Result) string { return fmt.Sprintf("%.1f s", r.AwaySeconds) }},
		{"requests that failed", func(r upgrade.Result) string { return lab.OutOf(r.Requests.Failed, r.Requests.Sent) }},
		{"requests lost to a stall of this machine", func(r upgrade.Result) string { return fmt.Sprint(r.Requests.Excused) }},
		{"requests to a wrong machine", func(r upgrade.Result) string { return lab.OutOf(r.Requests.WrongMachine, r.Requests.Sent) }},
		{"writes and queries that failed", func(r upgrade.Result) string { return lab.OutOf(r.Answers.Failed, r.Answers.Calls) }},
		{"answers marked as partial", func(r upgrade.Result) string { return fmt.Sprint(r.Answers.Partial) }},
		{"oldest answer", func(r upgrade.Result) string { return fmt.Sprintf("%.2f s", r.Answers.OldestSeconds) }},
		{"rows lost", func(r upgrade.Result) string { return lab.OutOf(r.Rows.Lost, r.Rows.Live) }},
		{"deleted rows that came back", func(r upgrade.Result) string { return lab.OutOf(r.Rows.Returned, r.Rows.Deleted) }},
		{"messages that a node did not know", func(r upgrade.Result) string { return fmt.Sprint(r.Unknown) }},
	} {
		rows = append(rows, []string{line.name, line.cell(up), line.cell(back)})
	}
	err := lab.WriteTable(out, rows)
	fmt.Fprintf(out, "\n%s.\n", catalogs.Detail)
	return errors.Join(err, all.Err())
}
