package devcmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/session"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// upgradeFlags is the flags of `firebreak dev upgrade`.
type upgradeFlags struct {
	flags
	upgrade session.Upgrade
	output  string
}

// upgradeCommand returns `firebreak dev upgrade`.
func upgradeCommand(version string) *cobra.Command {
	r := upgradeFlags{flags: flags{globals: 3, routers: 2, brakes: "observe", processes: true}}
	cmd := &cobra.Command{
		Use:     "upgrade --from BINARY",
		Short:   "Rehearse an upgrade under traffic",
		Long:    upgradeHelp,
		Example: "  firebreak dev upgrade --from /usr/bin/firebreak",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return r.run(cmd, version) },
	}
	f := cmd.Flags()
	f.StringVar(&r.upgrade.From, "from", "", "the older firebreak `binary`, such as /usr/bin/firebreak")
	f.StringVar(&r.upgrade.To, "to", "", "the newer firebreak `binary` (default: this one)")
	f.StringSliceVar(&r.regions, "regions", []string{"iad", "ams"}, "names of the regions")
	f.IntVar(&r.workers, "workers", 3, "number of workers in each region")
	f.DurationVar(&r.upgrade.Pause, "pause", 2*time.Second, "time to wait between restarts")
	f.StringVar(&r.traffic, "traffic", "20/s", "rate of simulated machine changes, as N/s")
	f.StringVar(&r.requestRate, "requests", defaultRequests, "rate of HTTP requests through the edges, as N/s")
	f.StringVar(&r.moveRate, "migrations", "1/s", "rate of machine moves between workers, as N/s, or off")
	f.Uint64Var(&r.seed, "seed", 1, "random seed for the simulated changes")
	f.StringVarP(&r.output, "output", "o", "table", "output format: table or json")
	return cmd
}

// config checks the flags, and makes the paths of both programs absolute.
func (r *upgradeFlags) config() (session.Config, error) {
	cfg, err := r.parse(map[string]bool{"data": true})
	errs := []error{err}
	problem := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if err == nil && (cfg.Rate == 0 || cfg.Requests == 0) {
		problem("--traffic and --requests cannot be off: the rehearsal needs traffic to measure")
	}
	if r.workers < 2 {
		problem("--workers %d: want at least 2, because a region of one node does not answer while it restarts",
			r.workers)
	}
	if r.upgrade.Pause < 0 {
		problem("--pause %v: want a duration of zero or more, as in 2s", r.upgrade.Pause)
	}
	if r.output != "table" && r.output != "json" {
		problem("--output %q: want table or json", r.output)
	}
	if r.upgrade.From == "" {
		problem("--from is required: give the older binary, as in --from /usr/bin/firebreak")
	} else if r.upgrade.From, err = findProgram(r.upgrade.From); err != nil {
		problem("--from: %w", err)
	}
	if r.upgrade.To == "" {
		r.upgrade.To, err = os.Executable()
	} else {
		r.upgrade.To, err = findProgram(r.upgrade.To)
	}
	if err != nil {
		problem("--to: %w", err)
	}
	cfg.Guest = false
	cfg.Routes = false
	return cfg, errors.Join(errs...)
}

func findProgram(name string) (string, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		return "", err
	}
	return filepath.Abs(path)
}

func (r *upgradeFlags) run(cmd *cobra.Command, version string) error {
	cfg, err := r.config()
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	result, err := session.Rehearse(cmd.Context(), attach(cfg, cmd, version), r.upgrade)
	switch {
	case result == nil:
		return err
	case r.output == "json":
		return errors.Join(writeJSON(cmd.OutOrStdout(), result), err)
	}
	return errors.Join(writeRehearsal(cmd.OutOrStdout(), result), err)
}

// writeRehearsal prints the figures of the upgrade as a table.
func writeRehearsal(out io.Writer, whole *session.Rehearsal) error {
	r := whole.Up
	err := devfleet.WriteTable(out, [][]string{
		{fmt.Sprintf("%s to %s", r.From, r.To), "upgrade"},
		{"processes restarted", fmt.Sprintf("%d in %.0f s", r.Restarts, r.Seconds)},
		{"longest restart", fmt.Sprintf("%.1f s", r.AwaySeconds)},
		{"failed requests", devfleet.OutOf(r.Requests.Failed, r.Requests.Sent)},
		{"requests lost while this host stalled", fmt.Sprint(r.Requests.Excused)},
		{"requests to a wrong machine", devfleet.OutOf(r.Requests.WrongMachine, r.Requests.Sent)},
		{"failed writes and queries", devfleet.OutOf(r.Answers.Failed, r.Answers.Calls)},
		{"answers marked as partial", fmt.Sprint(r.Answers.Partial)},
		{"age of the stalest answer", fmt.Sprintf("%.2f s", r.Answers.OldestSeconds)},
		{"rows lost", devfleet.OutOf(r.Rows.Lost, r.Rows.Live)},
		{"deleted rows that came back", devfleet.OutOf(r.Rows.Returned, r.Rows.Deleted)},
		{"messages of an unknown type", fmt.Sprint(r.Unknown)},
	})
	fmt.Fprintf(out, "\n%s.\n", whole.Catalogs.Detail)
	return err
}
