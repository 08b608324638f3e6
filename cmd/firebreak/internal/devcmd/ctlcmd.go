package devcmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/session"
	"github.com/firebreak-dev/firebreak/internal/dev/session/ctlsocket"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
)

// ctlCommand returns `firebreak dev ctl`.
func ctlCommand() *cobra.Command {
	var data, to string
	cmd := &cobra.Command{
		Use:   "ctl COMMAND…",
		Short: "Inject a fault into the running dev fleet, or heal it",
		Long: "Inject a fault into the running dev fleet, or heal it. Each fault prints what\n" +
			"it does and what should stay unaffected.\n\n" + session.Usage,
		Example: "  firebreak dev ctl status",
		ValidArgsFunction: func(_ *cobra.Command, words []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(words) == 3 && words[0] == string(fault.PoisonEdge) {
				return []string{"hang", "crash"}, cobra.ShellCompDirectiveNoFileComp
			}
			if len(words) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return session.Commands(), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, words []string) error {
			if to != "" && (len(words) == 0 || words[0] != "migrate") {
				return exit.With(exit.Usage, errors.New("--to applies only to the migrate command"))
			}
			if to != "" {
				words = append(words, to)
			}
			err := session.CheckCommand(words)
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			if data == "" {
				if data, err = devfile.DefaultDir(); err != nil {
					return exit.With(exit.Usage, err)
				}
			}
			err = ctlsocket.Call(cmd.Context(), data, words, func(line string) { fmt.Fprintln(cmd.OutOrStdout(), line) })
			switch {
			case errors.Is(err, context.Canceled):
				return err
			case err != nil:
				return fmt.Errorf("%s: %w", strings.Join(words, " "), err)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&data, "data", "", dataUsage)
	cmd.Flags().StringVar(&to, "to", "", "for migrate: the destination region")
	return cmd
}
