package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

func contextCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "context", Short: "Save the addresses and certificates of fleets under names",
		Long: `Save the addresses and certificates of fleets under names, and choose one. Other
commands then need no flags to find the fleet.

Flags take precedence, then the variables FIREBREAK_ROUTER, FIREBREAK_NODE,
FIREBREAK_SOCKET, FIREBREAK_CERT, FIREBREAK_KEY and FIREBREAK_CA, then the
context. The context "dev" is the fleet of 'firebreak dev'. Contexts are stored
in $XDG_CONFIG_HOME/firebreak/contexts.toml.`}
	c.AddCommand(contextListCommand(e), contextUseCommand(e), contextSetCommand(e), contextRemoveCommand(e))
	return c
}

// listedContext is a context in the answer of context list.
type listedContext struct {
	Name    string `json:"name"`
	Current bool   `json:"current"`
	client.Settings
}

func contextListCommand(e *env) *cobra.Command {
	return e.withOutputFlag(&cobra.Command{
		Use: "list", Short: "List the contexts", Args: cobra.NoArgs,
		Annotations: jsonhelp.Section(contextListJSON),
		RunE: func(*cobra.Command, []string) error {
			all, err := client.ReadContexts()
			if err != nil {
				return err
			}
			list := []listedContext{}
			var rows [][]string
			for _, name := range all.Names() {
				one := listedContext{name, name == all.Current || name == client.DevContext && all.Current == "", all.Contexts[name]}
				list = append(list, one)
				mark := ""
				if one.Current {
					mark = "*"
				}
				rows = append(rows, []string{mark, name, strings.Join(one.Router, ","), one.Node + one.Socket, one.Cert})
			}
			document := struct {
				Contexts []listedContext `json:"contexts"`
			}{list}
			return e.print(document, func() error {
				return e.table([]string{"CURRENT", "NAME", "ROUTER", "NODE", "CERTIFICATE"}, rows)
			})
		},
	})
}

// changeContexts saves the contexts as change leaves them, and prints its sentence. If change fails, it saves nothing.
func changeContexts(e *env, change func(*client.Contexts) (string, error)) error {
	all, err := client.ReadContexts()
	if err != nil {
		return err
	}
	said, err := change(&all)
	if err != nil {
		return err
	}
	if err := all.Write(); err != nil {
		return err
	}
	return e.line("%s", said)()
}

func contextUseCommand(e *env) *cobra.Command {
	return &cobra.Command{
		Use: "use CONTEXT", Short: "Choose the context that commands use by default", Args: cobra.ExactArgs(1),
		Example: `  firebreak context use prod
  firebreak context use dev`,
		RunE: func(_ *cobra.Command, args []string) error {
			return changeContexts(e, func(all *client.Contexts) (string, error) {
				_, err := all.Get(args[0])
				all.Current = args[0]
				return "commands use context " + args[0], err
			})
		},
	}
}

func contextSetCommand(e *env) *cobra.Command {
	var s client.Settings
	c := &cobra.Command{
		Use: "set CONTEXT", Short: "Create or replace a context", Args: cobra.ExactArgs(1),
		Long: `Create a context, or replace one. If --router is the only setting that you give,
an existing context gets that list of routers, and keeps its other settings.`,
		Example: `  firebreak context set prod --router router.example.net:7601 --cert me.pem --key me.key --ca ca.pem
  firebreak context use prod
  firebreak context set prod --router 192.0.2.1:7601,192.0.2.2:7601`,
		RunE: func(_ *cobra.Command, args []string) error {
			return changeContexts(e, func(all *client.Contexts) (string, error) {
				if old, ok := all.Contexts[args[0]]; ok && hasOnlyRouters(s) {
					old.Router = s.Router
					s = old
				}
				said := "context %s is set; 'firebreak context use %[1]s' makes it the default"
				if all.Current == args[0] {
					said = "context %s is set, and commands use it"
				}
				return fmt.Sprintf(said, args[0]), all.Set(args[0], s)
			})
		},
	}
	f := c.Flags()
	f.StringSliceVar(&s.Router, "router", nil, "host:port of a router; if several are given, the first that answers is used")
	f.StringVar(&s.Node, "node", "", "host:port of one region or global node")
	f.StringVar(&s.Socket, "socket", "", "unix socket of the region node on this host")
	f.StringVar(&s.Cert, "cert", "", "client certificate file")
	f.StringVar(&s.Key, "key", "", "key file of the client certificate")
	f.StringVar(&s.CA, "ca", "", "CA certificate file of the fleet")
	return c
}

func hasOnlyRouters(s client.Settings) bool {
	return len(s.Router) > 0 && cmp.Or(s.Node, s.Socket, s.Cert, s.Key, s.CA) == ""
}

func contextRemoveCommand(e *env) *cobra.Command {
	return &cobra.Command{
		Use: "remove CONTEXT", Short: "Delete a context, but not its certificate files", Args: cobra.ExactArgs(1),
		Example: `  firebreak context remove prod`,
		RunE: func(_ *cobra.Command, args []string) error {
			return changeContexts(e, func(all *client.Contexts) (string, error) {
				if _, ok := all.Contexts[args[0]]; !ok {
					return "", exit.With(exit.NotFound, fmt.Errorf("there is no context %q to remove", args[0]))
				}
				delete(all.Contexts, args[0])
				if all.Current == args[0] {
					all.Current = ""
				}
				return "context " + args[0] + " is removed", nil
			})
		},
	}
}

const contextListJSON = `
contexts | one object for each context:
  name |
  current | true if commands use this context by default
  router, node, socket, cert, key, ca | as given to 'context set'
`
