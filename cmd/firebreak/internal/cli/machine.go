package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func machineCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "machine", Short: "List, publish, drain, move and withdraw machines"}
	c.AddCommand(publishCommand(e), takeoverCommand(e), moveCommand(e), withdrawCommand(e), destroyCommand(e),
		machineDrainCommand(e), machineUndrainCommand(e), machineShareCommand(e),
		reconcileCommand(e), confirmCommand(e), machineListCommand(e), machineGetCommand(e))
	return c
}

// machineFlags holds the flags of publish and takeover that describe machines.
type machineFlags struct {
	file       string
	one        machineadmin.Machine
	ports      []string
	weight     int
	homeOnly   bool
	lastResort bool
}

// oneFlags are the flags that describe a single machine.
var oneFlags = []string{"app", "state", "address", "port", "route", "image", "weight", "tag", "home-only", "last-resort"}

func (m *machineFlags) register(c *cobra.Command) {
	f := c.Flags()
	f.StringVarP(&m.file, "file", "f", "", "NDJSON file with one machine per line")
	f.StringVar(&m.one.App, "app", "", "app of the machine")
	f.StringVar(&m.one.State, "state", "started", "state of the machine: starting, started, stopping or asleep")
	f.StringSliceVar(&m.one.Addresses, "address", nil, "IP address of the machine")
	f.StringSliceVar(&m.ports, "port", nil, "port on which the machine serves, such as 80, 53/udp or http=443/https")
	f.StringSliceVar(&m.one.Routes, "route", nil, "public URLs of the app, as HOST[/PATH][=SERVICE] (repeatable)")
	f.StringVar(&m.one.Image, "image", "", "image that the machine runs")
	f.IntVar(&m.weight, "weight", trait.DefaultWeight, "the machine's share of the traffic, up to 65535; 0 means no new traffic")
	f.StringArrayVar(&m.one.Tags, "tag", nil, "tag by which proxies can select the machine (repeatable)")
	f.BoolVar(&m.homeOnly, "home-only", false, "let only edges whose home is this region use the machine")
	f.BoolVar(&m.lastResort, "last-resort", true, "let proxies use the machine while its checks fail, if the app has no healthy one")
	cmdflag.Offer(c, "state", "starting", "started", "stopping", "asleep")
}

// anyGiven reports whether a flag describes a machine.
func (m *machineFlags) anyGiven(c *cobra.Command) bool {
	return m.file != "" || slices.ContainsFunc(oneFlags, c.Flags().Changed)
}

// onlyState reports whether --state is the only flag that describes a machine.
func (m *machineFlags) onlyState(c *cobra.Command) bool {
	other := slices.ContainsFunc(oneFlags, func(name string) bool { return name != "state" && c.Flags().Changed(name) })
	return m.file == "" && !other && c.Flags().Changed("state")
}

// list returns the machines of the file, or the one that the flags describe.
func (m *machineFlags) list(c *cobra.Command, args []string) (machineadmin.List, error) {
	if (m.file == "") == (len(args) == 0) {
		return machineadmin.List{}, exit.Usagef("give either a machine ID or -f FILE")
	}
	if m.file != "" {
		if i := slices.IndexFunc(oneFlags, c.Flags().Changed); i >= 0 {
			return machineadmin.List{}, exit.Usagef("--%s cannot be combined with --file: set the value in the lines of the file", oneFlags[i])
		}
		return machineadmin.ReadFile(m.file, c.InOrStdin())
	}
	one := m.one
	one.ID = args[0]
	one.HomeOnly = &m.homeOnly
	one.LastResort = &m.lastResort
	if c.Flags().Changed("weight") {
		one.Weight = &m.weight
	}
	for _, port := range m.ports {
		service, err := machineadmin.ParseService(port)
		if err != nil {
			return machineadmin.List{}, exit.With(exit.Usage, err)
		}
		one.Services = append(one.Services, service)
	}
	p, err := one.Proto()
	if err != nil {
		return machineadmin.List{}, exit.With(exit.Usage, err)
	}
	return machineadmin.List{Machines: []*regionpb.Machine{p}}, nil
}

func publishCommand(e *env) *cobra.Command {
	var flags machineFlags
	c := e.withNodeFlags(&cobra.Command{
		Use:   "publish -f FILE | publish ID --app APP",
		Short: "Add or update machines of a worker",
		Long: `Add machines to the node's worker, or replace existing ones completely. FILE has
one JSON object per line ("-" is standard input), with the keys worker, id, app,
state, why, services, addresses, image, resources, metadata, health, weight,
tags, routes, home_only and last_resort: see 'firebreak machine list --help'.
state defaults to "started"; the last five replace the values in metadata. If a
line is invalid, the error names it and nothing is sent.

The address counts as fixed: the machine stays when the worker's host reboots.

Up to 1,000 machines and 1 MiB are one transaction: readers see all of them or
none. A machine with a health counts as two. A longer list, of at most 100,000
machines, is checked first and then written in several transactions; --timeout
applies to each thousand machines. If writing stops early, with exit code 4,
publish the list again: machines that are already written stay unchanged.

The output of 'machine list -o ndjson' is accepted too. Machines of other
workers in it are ignored.`,
		Annotations: jsonhelp.Section(writtenJSON, pointsJSON),
		Example:     `  firebreak machine publish m-7 --app web --address 10.0.0.7 --port http=8080 --node iad/iad-1`,
		Args:        cobra.MaximumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			list, err := flags.list(c, args)
			if err != nil {
				return err
			}
			noteMisspeltProtocol(e, list)
			w, err := machineadmin.Writer{Client: e.client, Note: e.note}.Publish(c.Context(), list)
			if err != nil {
				return err
			}
			return printWritten(&e.printer, w)
		},
	})
	flags.register(c)
	return c
}

// withdrawReasons are the values of withdraw's --why.
var withdrawReasons = map[string]regionpb.EndWhy{
	"withdrawn": regionpb.EndWhy_END_WHY_WITHDRAWN,
	"destroyed": regionpb.EndWhy_END_WHY_DESTROYED,
	"failed":    regionpb.EndWhy_END_WHY_FAILED,
}

func withdrawCommand(e *env) *cobra.Command {
	var why string
	var missing bool
	c := e.withNodeFlags(&cobra.Command{
		Use: "withdraw ID... | --missing", Short: "Remove machines from a worker",
		Annotations: jsonhelp.Section(writtenJSON, pointsJSON),
		Example:     `  firebreak machine withdraw m-7 --node iad/iad-1`,
		Args: func(c *cobra.Command, ids []string) error {
			if missing {
				return nil
			}
			return cobra.MinimumNArgs(1)(c, ids)
		},
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, ids []string) error {
			reason, ok := withdrawReasons[why]
			if !ok {
				return exit.Usagef("--why %q: want withdrawn, destroyed or failed", why)
			}
			if err := checkMachineIDs(ids); err != nil {
				return err
			}
			return e.client.AskNode(c.Context(), client.Region, func(ctx context.Context, conn *client.Conn) error {
				returning, err := machineadmin.FindReturning(ctx, conn.Region(), ids)
				if errors.Is(err, trait.ErrShared) { // after another error, withdraw without the advice
					return err
				}
				if reason == regionpb.EndWhy_END_WHY_DESTROYED {
					returning = nil
				}
				r, err := conn.Region().Withdraw(ctx, &regionpb.WithdrawRequest{Ids: ids, Why: reason, Missing: missing})
				if err != nil {
					return err
				}
				for _, some := range returning {
					e.note("%v", some)
				}
				w := machineadmin.WrittenOf(r.GetWritten())
				w.Unknown = r.GetUnknown()
				if err := printWritten(&e.printer, w); err != nil || missing || len(w.Unknown) != len(ids) {
					return err
				}
				return exit.With(exit.NotFound, errors.New("this worker runs none of these machines"))
			})
		},
	})
	c.Flags().StringVar(&why, "why", "withdrawn", "reason: withdrawn, destroyed (the id cannot be reused for 24 hours, "+
		"or longer while a worker still publishes it) or failed (it never started)")
	c.Flags().BoolVar(&missing, "missing", false, "withdraw published machines that their source (such as Docker) no longer lists")
	cmdflag.Offer(c, "why", "withdrawn", "destroyed", "failed")
	return c
}

func reconcileCommand(e *env) *cobra.Command {
	var file string
	var shrink bool
	c := e.withNodeFlags(&cobra.Command{
		Use: "reconcile -f FILE", Short: "Replace the list of a worker's machines", Args: cobra.NoArgs,
		Annotations: jsonhelp.Section(writtenJSON, pointsJSON),
		Example:     `  firebreak machine reconcile -f machines.ndjson --node iad/iad-1`,
		RunE: func(c *cobra.Command, _ []string) error {
			if file == "" {
				return exit.Usagef("give the full list with -f FILE")
			}
			list, err := machineadmin.ReadFile(file, c.InOrStdin())
			if err != nil {
				return err
			}
			w, err := machineadmin.Writer{Client: e.client, Note: e.note}.Reconcile(c.Context(), list, shrink)
			if err != nil {
				return err
			}
			return printWritten(&e.printer, w)
		},
	})
	c.Flags().StringVarP(&file, "file", "f", "", "NDJSON file with one machine per line: all machines of this worker")
	c.Flags().BoolVar(&shrink, "allow-shrink", false,
		"accept the machine list even if it is empty, removes more than half of the machines, or reuses addresses of running machines")
	return c
}

func confirmCommand(e *env) *cobra.Command {
	return e.withNodeFlags(&cobra.Command{
		Use: "confirm", Short: "Confirm that a worker's listed machines are running", Args: cobra.NoArgs,
		Long: `Confirm that the node's list of its worker's machines is correct: all of them
are running, and none is missing. After a restart, a node waits for its worker's
full list of machines before it allows moves and takeovers. This command ends
that wait. It also gives restored machines to the proxies that lack them. Use it
for machines that were published by hand; a daemon sends its own list.

The command prints the machines. If one of them is not running, remove it with
'firebreak machine withdraw ID'.`,
		Annotations: jsonhelp.Section(confirmJSON, machineJSON),
		Example:     `  firebreak machine confirm --node iad/iad-1`,
		RunE: func(c *cobra.Command, _ []string) error {
			worker, confirmed, err := machineadmin.Confirm(c.Context(), e.client)
			if err != nil {
				return err
			}
			return e.print(confirmed, func() error {
				if err := printMachineTable(&e.printer, confirmed.Machines); err != nil {
					return err
				}
				if confirmed.Count == 1 {
					return e.line("1 machine of worker %s is confirmed", worker)()
				}
				return e.line("%d machines of worker %s are confirmed", confirmed.Count, worker)()
			})
		},
	})
}

func printWritten(p *printer, w machineadmin.Written) error {
	return p.print(w, func() error {
		fmt.Fprintf(p.out, "%d changed, %d unchanged\n", w.Changed, w.Unchanged)
		list := func(what string, ids []string) {
			if len(ids) > 0 {
				fmt.Fprintf(p.out, "%s: %s\n", what, printable.Text(strings.Join(ids, " ")))
			}
		}
		list("written as", w.Points)
		list("removed", w.Ended)
		list("not run by this worker", w.Unknown)
		list("not shown, because the id was destroyed: stop the machine, withdraw it, and start it with another id",
			w.Destroyed)
		list("not shown, because another worker took the machine over: "+
			"stop it, or make this copy the active one with 'firebreak machine takeover ID'", w.Hidden)
		return nil
	})
}

const confirmJSON = `
machines | the worker's machines, as described below
confirmed | number of machines that were confirmed
`

const writtenJSON = `
changed, unchanged | how many machines were changed, and how many already had these values, or were replaced by a later call while this one was delayed
unknown | ids of machines that this worker does not run
ended | ids of machines that were removed
destroyed | ids of machines that were destroyed: stop them
hidden | ids of machines that another worker took over: stop them on this worker
`

const machineJSON = `
A machine (docs/reference/tables.md describes the values):
worker, id, app, state, addresses, image, resources, metadata, health |
why | why it ended: withdrawn, destroyed, failed or moved
services | a list of:
  name, port, protocol |
weight, tags, routes, home_only, last_resort | the same values as in 'metadata'
region, moved_to, health_since_unix_ms, routable |
epoch | a counter that rises with each takeover
current | true if it counts as one of its app's machines
suspect | true if it is listed last, because its node is dead, is restarting or cannot write, or its worker is being drained
unwritable | true if its node cannot write, so that its health may be outdated
draining | true if its worker is being drained
contested | true if it is started on more than one worker
unconfirmed | true if its source has not confirmed it for a minute, or its daemon has not since a restore or an eviction
drained | true if 'firebreak drain' has taken its traffic
share | the percentage of its region's traffic that it gets at most, if it has a limit
release | the version that it runs: its trait 'release', or else its image
terminating | true if it has been told to stop, but still passes its check
asleep | true if its state is stopping because its daemon has put it to sleep
displaced_by | id of the machine that has its address and port now, or its own id if its host is revoked
expired | true if its short-lived host is retired, so that it is only a last resort
why_not | the reasons why it gets no traffic
source | where the worker daemon found the machine, such as Docker or Consul
result, output | the last result of its health check, and the cause; the worker daemon logs what the check printed
`
