package cli_test

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// commands calls visit for each command that can run.
func commands(c *cobra.Command, visit func(*cobra.Command)) {
	for _, sub := range c.Commands() {
		if sub.Hidden || sub.Name() == "help" || sub.Name() == "completion" {
			continue
		}
		if !sub.HasSubCommands() || sub.CommandPath() == "firebreak dev" {
			visit(sub)
		}
		commands(sub, visit)
	}
}

// exampleLines returns the command lines in the help of c, without "firebreak".
func exampleLines(c *cobra.Command) []string {
	var out []string
	for line := range strings.Lines(strings.ReplaceAll(c.Example, "\\\n", "")) {
		out = append(out, strings.TrimPrefix(strings.TrimSpace(line), "firebreak "))
	}
	return out
}

func TestEveryCommandThatTakesArgumentsHasAnExampleThatParses(t *testing.T) {
	commands(tree(), func(c *cobra.Command) {
		takes := len(strings.Fields(c.Use)) > 1
		c.Flags().VisitAll(func(f *pflag.Flag) { takes = takes || f.Annotations[cobra.BashCompOneRequiredFlag] != nil })
		if c.Example == "" {
			if takes {
				t.Errorf("%s takes arguments and has no example", c.CommandPath())
			}
			return
		}
		for _, line := range exampleLines(c) {
			root := tree() // a new tree for each line, because flags keep their parsed values
			got, args, err := root.Find(argumentsOf(line))
			if err != nil {
				t.Errorf("%s: %v", line, err)
				continue
			}
			if err := got.ParseFlags(args); err != nil {
				t.Errorf("%s: %v", line, err)
			} else if err := got.ValidateArgs(got.Flags().Args()); err != nil {
				t.Errorf("%s: %v", line, err)
			} else if err := got.ValidateRequiredFlags(); err != nil {
				t.Errorf("%s: %v", line, err)
			}
		}
	})
}

// argumentsOf splits a line like a shell and removes quotes.
func argumentsOf(line string) []string {
	line, _, _ = strings.Cut(line, " > ")
	var out []string
	for i, part := range strings.Split(line, `"`) {
		if i%2 == 1 {
			out = append(out, part)
		} else {
			out = append(out, strings.Fields(part)...)
		}
	}
	return out
}

// Examples that need no fleet run as they are. The others run against one
// router and one node.
func TestExamplesWork(t *testing.T) {
	f := newFleet(t)
	op := f.Files(identity.ID{Fleet: "acme", Role: identity.Operator, Name: "dev"})
	node := f.ServeRegion(&fakeRegion{ready: true, listed: []*regionpb.Machine{{Id: "m-7", Worker: "w1", App: "web"}}, wait: &regionpb.WaitResponse{Reached: true}})
	router := f.ServeRouter(&fakeRouter{
		fleet: &routerpb.FleetResponse{Complete: true, Processes: []*routerpb.Process{
			{Role: "router", Name: "r1", State: "alive", RouterStatus: &routerpb.StatusResponse{Node: "r1", Ready: true}},
		}},
		lookup: &routerpb.LookupResponse{Regions: []*routerpb.Found{{Region: "iad", Class: 1}}, Complete: true, Coverage: []*clusterpb.Coverage{live}},
		query:  []*routerpb.QueryResponse{{Columns: []string{"n"}, Merged: true}, {End: &routerpb.QueryEnd{Complete: true, Coverage: []*clusterpb.Coverage{live}}}},
		known:  []*routerpb.RegionInfo{{Region: "iad", Gateways: []string{node}, Coverage: live}},
	})
	dev := devfile.Dev{Fleet: "acme", Operator: &devfile.Identity{Cert: op.Cert, Key: op.Key, CA: op.CA}, Nodes: []devfile.Node{
		{Role: "region", Region: "iad", Name: "iad-1", GRPC: node, PID: 1},
		{Role: "router", Name: "r1", GRPC: router, PID: 1},
	}}
	t.Chdir(t.TempDir())
	t.Setenv("FIREBREAK_DEV", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	if err := dev.Write(os.Getenv("FIREBREAK_DEV")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir("schema", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("schema/parts.sql", []byte("CREATE TABLE parts (id TEXT NOT NULL PRIMARY KEY, stock INTEGER);\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	byPath := map[string]*cobra.Command{}
	commands(tree(), func(c *cobra.Command) { byPath[strings.TrimPrefix(c.CommandPath(), "firebreak ")] = c })
	for _, path := range []string{ // later commands use files of earlier ones
		"tls init", "tls issue", "config example", "config check", "schema lint", "context set", "context use", "context remove",
		"status", "app list", "where", "query", "machine get", "machine list", "machine publish", "wait",
	} {
		for _, line := range exampleLines(byPath[path]) {
			got := run(t, "", argumentsOf(line)...)
			if got.code != 0 {
				t.Errorf("%s: %v", line, got)
			}
			if _, file, ok := strings.Cut(line, " > "); ok {
				if err := os.WriteFile(file, []byte(got.out), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}
