package dev

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/dev/ctl"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/lab"
)

// action carries out a command of `dev ctl`.
type action func(ctx context.Context, s *session, say func(string)) error

// parseAction reads a command. Whether its names exist is known only when it is carried out.
func parseAction(words []string) (action, error) {
	switch {
	case len(words) == 1 && words[0] == "status":
		return func(_ context.Context, s *session, say func(string)) error {
			for _, line := range s.picture().lines()[1:] { // without the gap above
				say(line)
			}
			return nil
		}, nil
	case len(words) == 2 && words[0] == "lose-host":
		return func(ctx context.Context, s *session, say func(string)) error { return s.loseHost(ctx, words[1], say) }, nil
	case len(words) > 0 && words[0] == "migrate":
		if len(words) == 1 || len(words) > 3 {
			return nil, errors.New("want an app or a machine: migrate web, or migrate dev-1-7 --to ams")
		}
		to := fleet.Region(strings.Join(words[2:], ""))
		return func(ctx context.Context, s *session, say func(string)) error {
			return s.migrate(ctx, words[1], to, say)
		}, nil
	}
	c, err := lab.Parse(words)
	return func(ctx context.Context, s *session, say func(string)) error { return s.inject(ctx, c, say) }, err
}

const moreUsage = `
  migrate APP|MACHINE [--to REGION]  machines move to other workers while they serve
  lose-host R/N                  a host goes, with all that runs there, and its machines run elsewhere
  status                         what a terminal shows below the progress, once`

// ctlCommand returns `firebreak dev ctl`.
func ctlCommand() *cobra.Command {
	var data, to string
	cmd := &cobra.Command{
		Use:   "ctl COMMAND…",
		Short: "Break or mend the federation of a running dev",
		Long:  "Break or mend the federation of a running dev. Each command says what it does and what\nshould stay unaffected.\n\n" + lab.Usage + moreUsage,
		ValidArgsFunction: func(_ *cobra.Command, words []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(words) == 3 && words[0] == string(lab.PoisonEdge) {
				return []string{"hang", "crash"}, cobra.ShellCompDirectiveNoFileComp
			}
			if len(words) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return append(lab.Kinds(), "lose-host", "migrate", "status"), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, words []string) error {
			if to != "" && (len(words) == 0 || words[0] != "migrate") {
				return exit.With(exit.Usage, errors.New("--to is for migrate"))
			}
			if to != "" {
				words = append(words, to)
			}
			_, err := parseAction(words)
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			if data == "" {
				if data, err = devfile.DefaultDir(); err != nil {
					return exit.With(exit.Usage, err)
				}
			}
			err = ctl.Call(cmd.Context(), data, words, func(line string) { fmt.Fprintln(cmd.OutOrStdout(), line) })
			switch {
			case errors.Is(err, context.Canceled):
				return err
			case err != nil:
				return fmt.Errorf("%s: %w", strings.Join(words, " "), err)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&data, "data", "", "directory of the federation (default $"+devfile.EnvDir+", else firebreak/dev in $XDG_STATE_HOME)")
	cmd.Flags().StringVar(&to, "to", "", "of migrate: the region to move to")
	return cmd
}
