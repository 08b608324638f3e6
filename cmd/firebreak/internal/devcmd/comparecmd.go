package devcmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/session"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// comparison is the flags of `firebreak dev compare`.
type comparison struct {
	flags
	fault, output string
}

// compareCommand returns `firebreak dev compare`.
func compareCommand(version string) *cobra.Command {
	c := comparison{flags: flags{globals: 3, routers: 1, moveRate: "off", brakes: "observe"}}
	cmd := &cobra.Command{
		Use:     "compare --fault FAULT",
		Short:   "Compare the effect of a fault on regions and on one flat cluster",
		Long:    compareHelp,
		Example: "  firebreak dev compare --fault storm",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return c.run(cmd, version) },
	}
	f := cmd.Flags()
	f.StringVar(&c.fault, "fault", "", "fault to inject: bad-deploy, storm, mass-delete, poison, poison-edge, upgrade, kill, stop or partition")
	faults := []string{"bad-deploy", "storm", "mass-delete", "poison", "poison-edge", "upgrade", "kill", "stop", "partition"}
	offered := cobra.FixedCompletions(faults, cobra.ShellCompDirectiveNoFileComp)
	if err := cmd.RegisterFlagCompletionFunc("fault", offered); err != nil {
		panic(err) // only if there is no such flag
	}
	f.StringSliceVar(&c.regions, "regions", []string{"iad", "ams", "nrt"}, "names of the regions")
	f.IntVar(&c.workers, "workers", 3, "number of workers in each region")
	f.StringVar(&c.edges, "edges", "",
		"`number` of edges (default: 30 with poison-edge, else one in each of the first 3 regions)")
	f.DurationVar(&c.exitAfter, "duration", 20*time.Second, "length of each run, counted from when the fleet is ready")
	f.StringVar(&c.traffic, "traffic", "20/s", "rate of simulated machine changes, as N/s")
	f.StringVar(&c.requestRate, "requests", defaultRequests, "rate of HTTP requests through the edges, as N/s, or off")
	f.Uint64Var(&c.seed, "seed", 1, "random seed for the simulated changes")
	f.StringVarP(&c.output, "output", "o", "table", "output format: table or json")
	return cmd
}

// config returns the configuration of the fleet with two levels, and the fault.
func (c *comparison) config() (session.Config, fault.Command, error) {
	cfg, err := c.parse(map[string]bool{"data": true})
	errs := []error{err}
	if err == nil {
		errs = append(errs, cfg.Spec.Flat().Check())
	}
	cfg.Guest = false
	cfg.Routes = false
	if c.exitAfter < 4*time.Second {
		errs = append(errs, fmt.Errorf("--duration %v: want at least 4s", c.exitAfter))
	}
	if c.output != "table" && c.output != "json" {
		errs = append(errs, fmt.Errorf("--output %q: want table or json", c.output))
	}
	cmd := fault.Command{}
	if words := strings.Fields(c.fault); len(words) == 0 {
		errs = append(errs, errors.New("--fault is required, as in --fault storm"))
	} else if len(cfg.Spec.Regions) > 0 {
		if cmd, err = fault.Parse(slices.Insert(words, 1, "region", string(cfg.Spec.Regions[0]))); err != nil {
			errs = append(errs, fmt.Errorf("--fault: %w", err))
		}
	}
	if cmd.Kind == fault.BadDeploy && len(cfg.Spec.Regions) < 2 {
		errs = append(errs, errors.New("--fault bad-deploy counts requests in another region: give at least two --regions"))
	}
	return cfg, cmd, errors.Join(errs...)
}

func (c *comparison) run(cmd *cobra.Command, version string) error {
	cfg, fault, err := c.config()
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	result, err := session.Compare(cmd.Context(), attach(cfg, cmd, version), fault)
	if err != nil {
		return err
	}
	if c.output == "json" {
		return writeJSON(cmd.OutOrStdout(), result)
	}
	return table(result).write(cmd.OutOrStdout())
}
