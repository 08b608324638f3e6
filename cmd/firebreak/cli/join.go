package cli

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/ops/host"
	"github.com/firebreak-dev/firebreak/internal/ops/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// hostTimeout is the default time for the commands that set up a host, or take it out.
const hostTimeout = 2 * time.Minute

// joinAnswer is the answer of join.
type joinAnswer struct {
	Roles []join.Result `json:"roles"`
}

func joinCommand(e *env) *cobra.Command {
	var flags cmdflag.Host
	var sources join.Sources
	var file string
	var timeout time.Duration
	c := e.withOutputFlag(&cobra.Command{
		Use: "join [TOKEN]", Short: "Join this host to a fleet",
		Long: `Join this host to a fleet, in the role of a token from 'firebreak token create'. The
token is the argument, or in --token-file, or in $FIREBREAK_TOKEN; - reads standard
input. Other users of the host can see an argument.

join gets a certificate, writes /etc/firebreak/ROLE.toml, starts the unit, and waits
until the process is ready. It names a port that is blocked. Without systemd, or with
--dir, it prints the command that starts the process.

Running it again changes nothing, needs no token, and repeats the checks. If the
certificate has expired or was revoked, the host joins again and keeps its file and
its data. A ROLE.toml that you wrote stays as it is: only the certificate is replaced,
and the old one comes back if the process does not become ready.

--files, --docker, --consul and --nomad also turn on the role worker, which publishes
what runs on this host. They need a region's token, or none if the host has a region
node. join sets their keys in /etc/firebreak/worker.toml, keeps its other lines, restarts
the role, and says whether each source answers. Service files are on from the start.
Addresses, tokens and certificates come from $DOCKER_HOST, $CONSUL_HTTP_ADDR,
$CONSUL_HTTP_TOKEN, $NOMAD_TOKEN and the other usual variables. join copies tokens and
certificates to /etc/firebreak/worker; run it again when they change.

Exit code 1: a port is in use, or the process is not ready in time. 2: the token is
damaged, or does not fit this host's file. 5: no global node answered. 6: the token or
the name was refused.`,
		Example: `  firebreak join --token-file /run/secrets/firebreak-token
  firebreak join - --name w7 --address 198.51.100.7
  firebreak join --docker --consul=https://127.0.0.1:8501`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) (err error) {
			cfg := join.Config{Name: flags.Name, Address: flags.Address, Locality: flags.Locality, Note: e.noteText}
			cfg.Sources = sources
			if err := checkSourceValues(sources, args); err != nil {
				return err
			}
			source := join.TokenSource{Args: args, File: file, Variable: os.Getenv(cmdflag.TokenVariable), In: e.in}
			if cfg.Token, err = source.Read(); err != nil {
				return err
			}
			if cfg.Layout, err = host.Open(flags.Dir); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(c.Context(), timeout)
			defer cancel()
			roles, err := join.JoinAll(ctx, cfg)
			if err != nil {
				return err
			}
			return e.print(joinAnswer{roles}, func() error { return printRoles(&e.printer, roles) })
		},
	})
	flags.Add(c, "keep all files below this directory, and use no unit")
	addSourceFlags(c, &sources)
	c.Flags().StringVar(&file, "token-file", "", "file with the token")
	cmdflag.Positive(c.Flags(), &timeout, "timeout", hostTimeout, "how long to wait until the process is ready")
	return c
}

func (p *printer) noteText(text string) { p.note("%s", strings.ReplaceAll(text, "\n", "; ")) }

// processName names a process for people.
func processName(role config.Role, region, name string) string {
	switch role {
	case config.RoleRegion:
		return fmt.Sprintf("node %s of region %s", name, region)
	case config.RoleWorker:
		return "the role worker"
	case config.RoleGlobal:
		return "global node " + name
	}
	return string(role) + " " + name
}

func printRoles(p *printer, roles []join.Result) error {
	var commands []string
	for _, r := range roles {
		state := "is ready"
		if !r.Ready {
			state, commands = "has joined", append(commands, r.Run)
		}
		if !r.Ready && r.Role == config.RoleWorker {
			state = "is set up"
		}
		if r.Address != "" {
			state += " at " + r.Address
		}
		name := processName(r.Role, r.Region, r.Name)
		if err := p.line("%s %s (%s)", name, state, r.Config)(); err != nil {
			return err
		}
		printSources(p, r.Sources)
		for _, w := range r.Warnings {
			p.note("warning: %s", w)
		}
	}
	if len(commands) > 0 {
		fmt.Fprintln(p.out, "\nNo unit was started. Run this under a supervisor, or in the background:")
	}
	for _, command := range commands {
		fmt.Fprintln(p.out, "  "+command)
	}
	return nil
}
