package run

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/system/journal"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// Command returns `firebreak run`.
func Command(version string) *cobra.Command { return CommandWithClock(version, time.Now) }

// CommandWithClock is Command for a test of a host whose clock is wrong. Only a region node uses
// that clock, and it checks certificates by the real time.
func CommandWithClock(version string, now func() time.Time) *cobra.Command {
	var f flags
	c := &cobra.Command{
		Use:   "run --role ROLE -c FILE | --join [TOKEN]",
		Short: "Run a region node, global node, router, edge or worker daemon",
		Long:  longHelp,
		Example: `  firebreak run --role region -c /etc/firebreak/region.toml
  firebreak run --join-file /run/secrets/firebreak-token`,
		Args: f.joining.checkArgs,
		RunE: func(c *cobra.Command, args []string) error { return f.run(c, args, version, now) },
	}
	f.add(c)
	return c
}

// flags holds the flags of the command.
type flags struct {
	role       string
	file       string
	shortLived bool
	links      int    // see linksFlag
	bug        string // see bugFlag
	joining    joinFlags
}

func (f *flags) add(c *cobra.Command) {
	cmdflag.Role(c, &f.role)
	f.joining.add(c)
	c.Flags().StringVarP(&f.file, "config", "c", "", "the role's configuration file")
	c.Flags().BoolVar(&f.shortLived, "short-lived", false, "for an edge on a temporary host: the fleet forgets the edge once it stops or has been unreachable for ten minutes")
	c.Flags().IntVar(&f.links, linksFlag, noLinks, "file descriptor of the socket on which dev sends simulated network faults")
	c.Flags().StringVar(&f.bug, bugFlag, "", "for 'firebreak dev': while this file exists, a region node crashes on the bad rows that dev injects")
	for _, flag := range []string{linksFlag, bugFlag} {
		if err := c.Flags().MarkHidden(flag); err != nil {
			panic(err) // only for a flag that was not registered above
		}
	}
}

// run joins a fleet if the flags ask for that, and then runs the role until the command's context ends.
func (f *flags) run(c *cobra.Command, args []string, version string, now func() time.Time) error {
	role, err := config.ParseAnyRole(f.role)
	if err != nil && (f.role != "" || !f.joining.isSet()) {
		return exit.With(exit.Usage, err)
	}
	logs := newPipe(journal.ByLevel(c.ErrOrStderr()))
	o := options{version: version, now: now, logs: logs, links: f.links, bug: f.bug, path: f.file, probes: &probePort{}}
	defer o.probes.close()
	if f.joining.isSet() {
		cfg, err := f.joining.enroll(c, args, role, o.probes, logger(config.Log{}, logs))
		if c.Context().Err() != nil {
			return nil // told to stop
		} else if err != nil {
			return logs.finalError(forSupervisor(err))
		}
		role = cfg.Token.Role
		o.path = cfg.Layout.ConfigFile(role)
		o.joined = &cfg
	}
	if f.shortLived && role != config.RoleEdge {
		return exit.Usagef("--short-lived applies only to --role edge")
	}
	o.load = f.loader(role, o.path)
	return logs.finalError(loadAndRun(c.Context(), o))
}

// loader returns a function that reads the configuration file, and applies the flags to it.
func (f *flags) loader(role config.Role, path string) func() (config.File, string, error) {
	return func() (config.File, string, error) {
		file, detected, err := installation.Load(role, path)
		if edge, ok := file.(*config.Edge); ok && err == nil && f.shortLived {
			edge.ShortLived = true
		}
		return file, detected, err
	}
}
