package cli

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
)

// addSourceFlags adds the flags that enable the worker daemon.
func addSourceFlags(c *cobra.Command, s *join.Sources) {
	s.Getenv = os.Getenv
	add := func(into *string, name, usage string) {
		c.Flags().StringVar(into, name, "", usage)
		c.Flags().Lookup(name).NoOptDefVal = join.Auto
	}
	add(&s.Files, "files", "publish the service files in this `DIR`; auto means /etc/firebreak/services")
	add(&s.Docker, "docker", "publish the containers of Docker or Podman at this `SOCKET`")
	add(&s.Consul, "consul", "publish the services of the local Consul agent at this `URL`")
	add(&s.Nomad, "nomad", "publish the services of the local Nomad client at this `URL`")
}

// checkSourceValues refuses the value of a source's flag without "=", which would be read as a token.
func checkSourceValues(s join.Sources, args []string) error {
	for _, arg := range args {
		if s.Any() && strings.ContainsAny(arg, ":/") {
			return exit.Usagef("an argument looks like the address of a source: " +
				"put = after the flag and leave out the space, as in --docker=unix:///run/podman/podman.sock")
		}
	}
	return nil
}

func printSources(p *printer, sources []join.SourceResult) {
	for _, s := range sources {
		state := "answers"
		if !s.Answers {
			state = "does not answer"
		}
		fmt.Fprintf(p.out, "  source %s %s\n", s.Name, state)
	}
}
