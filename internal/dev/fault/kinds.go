package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
)

// To add a fault, give it a Kind, a line in Usage and an entry in kinds, all in this file. Then
// `dev ctl`, fault files and every World have it. TestEveryFaultHealsInBothWorlds, in package
// sim, needs an example of it.

// Kind is the first word of a command.
type Kind string

// The kinds of faults, and Heal, which ends all of them.
const (
	Partition  Kind = "partition"
	Delay      Kind = "delay"
	Loss       Kind = "loss"
	Kill       Kind = "kill"
	Stop       Kind = "stop"
	Poison     Kind = "poison"
	PoisonEdge Kind = "poison-edge"
	BadDeploy  Kind = "bad-deploy"
	Storm      Kind = "storm"
	MassDelete Kind = "mass-delete"
	Upgrade    Kind = "upgrade"
	Heal       Kind = "heal"
)

// Usage lists every command. Its lines fit in 80 columns.
const Usage = `  partition TARGET              cut the network between TARGET and other nodes
  delay TARGET TIME             delay TARGET's traffic: delay globals 200ms
  loss TARGET PERCENT           drop some of its traffic: loss region iad 5%
  kill TARGET                   kill nodes abruptly (SIGKILL with --processes)
  stop TARGET                   shut nodes down cleanly
  bad-deploy region R           make app checkout answer 500 in region R
  storm region R                write at 100 times the normal rate in a region
  mass-delete region R          withdraw all machines of a region
  mass-delete node R/N          withdraw all machines of a worker
  upgrade region R [at-once]    restart its nodes, one at a time or all at once
  poison region R               write a row that triggers a bug in other nodes
  poison-edge region R [crash]  publish a machine that hangs (or crashes) edges
  heal                          undo all faults and wait until nodes are ready`

// kind has all that differs between two kinds of faults.
type kind struct {
	name     Kind
	targets  targets
	argument func(c *Command, words []string) (rest []string, err error) // reads what follows the target; nil for nothing
	effect   func(in injection) string                                   // says what the fault does
	inject   func(f *Faults, ctx context.Context, in injection) error

	writes bool // it only publishes or withdraws machines, so it delays no news of its region
	passes bool // it is over when inject returns; other faults last until the heal
}

// targets says which targets a kind accepts.
type targets int

const (
	anyNodes    targets = iota
	oneRegion           // "region R"
	someWorkers         // region nodes that have a daemon
)

// kinds lists all faults. A heal undoes whatever they did through the World: it restores the network,
// starts the nodes that are down, withdraws the machines in Faults.written, and rolls bad deploys back.
func kinds() []kind {
	return []kind{{
		name: Partition, inject: (*Faults).impair,
		effect: func(in injection) string { return "cutting off " + in.who() + " from all other nodes" },
	}, {
		name: Delay, argument: parseDelay, inject: (*Faults).impair,
		effect: func(in injection) string {
			return fmt.Sprintf("delaying traffic to and from %s by %v", in.who(), in.Delay)
		},
	}, {
		name: Loss, argument: parseLoss, inject: (*Faults).impair,
		effect: func(in injection) string {
			return fmt.Sprintf("dropping %v%% of the traffic to and from %s", in.Loss*100, in.who())
		},
	}, {
		name:   Kill,
		inject: func(f *Faults, ctx context.Context, in injection) error { return f.cfg.World.Kill(ctx, in.nodes...) },
		effect: func(in injection) string { return "killing " + in.who() + " without a clean shutdown" },
	}, {
		name:   Stop,
		inject: func(f *Faults, ctx context.Context, in injection) error { return f.cfg.World.Stop(ctx, in.nodes...) },
		effect: func(in injection) string { return "stopping " + in.who() },
	}, {
		name: Poison, targets: oneRegion, inject: (*Faults).poison,
		effect: func(in injection) string {
			return nameOf(in.nodes[0]) + " writes a row that triggers a bug in every other node that applies it"
		},
	}, {
		name: PoisonEdge, targets: oneRegion, argument: parseCrash, inject: (*Faults).poisonEdge, writes: true,
		effect: func(in injection) string {
			how := "hangs"
			if in.Crash {
				how = "crashes"
			}
			return nameOf(in.nodes[0]) + " publishes a machine that " + how + " every edge that receives it"
		},
	}, {
		name: BadDeploy, targets: oneRegion, inject: (*Faults).badDeploy, writes: true,
		effect: func(in injection) string {
			return fmt.Sprintf("app %s runs on every worker; in %v it passes its checks, but answers 500", DeployApp, in.Target)
		},
	}, {
		name: Storm, targets: oneRegion, inject: (*Faults).storm, writes: true,
		effect: func(in injection) string {
			return fmt.Sprintf("writing at %d times the normal rate in %s", stormFactor, in.who())
		},
	}, {
		name: MassDelete, targets: someWorkers, inject: (*Faults).massDelete, writes: true,
		effect: func(in injection) string { return "withdrawing every machine of " + in.who() },
	}, {
		name: Upgrade, targets: oneRegion, argument: parseAtOnce, inject: (*Faults).upgrade, passes: true,
		effect: func(in injection) string {
			how := "one at a time"
			if in.AtOnce {
				how = "all at once"
			}
			return "restarting the nodes of " + in.who() + " " + how + "; their machines keep running"
		},
	}}
}

// Kinds lists the first words of all commands.
func Kinds() (words []string) {
	for _, k := range kinds() {
		words = append(words, string(k.name))
	}
	return append(words, string(Heal))
}

// kind returns the entry of the command's kind. That of a heal is empty.
func (c Command) kind() kind {
	for _, k := range kinds() {
		if k.name == c.Kind {
			return k
		}
	}
	return kind{}
}

func parseDelay(c *Command, words []string) (rest []string, err error) {
	if len(words) == 0 {
		return nil, errors.New("want a delay after the target, as in 200ms")
	}
	c.Delay, err = link.ParseDelay(words[0])
	return words[1:], err
}

func parseLoss(c *Command, words []string) (rest []string, err error) {
	if len(words) == 0 {
		return nil, errors.New("want a percentage after the target, as in 5%")
	}
	c.Loss, err = link.ParseLoss(words[0])
	return words[1:], err
}

func parseAtOnce(c *Command, words []string) (rest []string, err error) {
	if len(words) == 0 || words[0] != "rolling" && words[0] != "at-once" {
		return words, nil
	}
	c.AtOnce = words[0] == "at-once"
	return words[1:], nil
}

func parseCrash(c *Command, words []string) (rest []string, err error) {
	if len(words) == 0 {
		return nil, nil
	}
	if words[0] != "hang" && words[0] != "crash" {
		return nil, fmt.Errorf("%q: want hang or crash", words[0])
	}
	c.Crash = words[0] == "crash"
	return words[1:], nil
}

// impair makes the network worse.
func (f *Faults) impair(_ context.Context, in injection) error {
	f.cfg.World.Add(in.Rule(in.nodes))
	return nil
}

// Rule is what a fault does to the network.
func (c Command) Rule(nodes []devfleet.Node) link.Rule {
	cut := c.Kind == Partition
	r := link.Rule{Across: cut, Quality: link.Quality{Delay: c.Delay, Loss: c.Loss, Cut: cut}}
	for _, n := range nodes {
		r.Nodes = append(r.Nodes, link.Node(n.String()))
	}
	return r
}

// upgrade restarts nodes, as the roll-out of a new version does. Their machines keep running.
func (f *Faults) upgrade(ctx context.Context, in injection) error {
	w, size := f.cfg.World, 1
	if in.AtOnce {
		size = len(in.nodes)
	}
	done := 0
	for step := range slices.Chunk(in.nodes, size) {
		if err := errors.Join(w.Stop(ctx, step...), w.Start(ctx, step...)); err != nil {
			return err
		}
		if err := w.WaitReady(ctx, step...); err != nil {
			return err
		}
		done += len(step)
		in.say(fmt.Sprintf("upgraded %d of %d nodes", done, len(in.nodes)))
	}
	return nil
}

// massDelete withdraws every machine of the nodes' workers.
func (f *Faults) massDelete(ctx context.Context, in injection) error {
	var all []written
	n, places, truth := 0, f.cfg.World.Plan().Places(), f.cfg.World.Truth().Snapshot()
	for _, worker := range f.workers(in.nodes) {
		of := written{worker: worker}
		for _, m := range truth.Of(places[worker]) {
			of.ids = append(of.ids, m.ID)
		}
		n += len(of.ids)
		all = append(all, of)
	}
	if err := f.withdraw(ctx, all); err != nil {
		return err
	}
	in.say(fmt.Sprintf("withdrew %d machines from %d workers", n, len(in.nodes)))
	return nil
}
