package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/lab/link"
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
	Storm      Kind = "storm"
	MassDelete Kind = "mass-delete"
	Upgrade    Kind = "upgrade"
	Heal       Kind = "heal"
)

// Usage lists every command.
const Usage = `  partition TARGET               nothing passes between TARGET and everybody else
  delay TARGET TIME              what TARGET sends and receives is late: delay globals 200ms
  loss TARGET SHARE              some of it is lost: loss region iad 5%
  kill TARGET                    nodes end without a farewell (SIGKILL with --processes)
  stop TARGET                    nodes are told to stop
  storm region R                 100 times the writes in one region
  mass-delete region R           all machines of a region, or of one worker, are withdrawn
  mass-delete node R/N
  upgrade region R [at-once]     every node is restarted, one after the other or all at once
  poison region R                a row that the program of every node but its writer's fails on
  poison-edge region R [crash]   a machine at which the program of every edge hangs, or crashes
  heal                           ends all faults
TARGET is "region R", "node R/N,R/N" (also global/N, router/N), "globals" or "routers".`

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
// starts the nodes that are down, and withdraws the machines in Faults.written.
func kinds() []kind {
	return []kind{{
		name: Partition, inject: (*Faults).impair,
		effect: func(in injection) string { return "cutting off " + in.who() + " from everybody else" },
	}, {
		name: Delay, argument: parseDelay, inject: (*Faults).impair,
		effect: func(in injection) string { return fmt.Sprintf("%s sends and receives %v later", in.who(), in.Delay) },
	}, {
		name: Loss, argument: parseLoss, inject: (*Faults).impair,
		effect: func(in injection) string {
			return fmt.Sprintf("%s loses %v%% of what it sends and receives", in.who(), in.Loss*100)
		},
	}, {
		name:   Kill,
		inject: func(f *Faults, ctx context.Context, in injection) error { return f.cfg.World.Kill(ctx, in.nodes...) },
		effect: func(in injection) string { return "killing " + in.who() + ": no farewell, nothing more is sent" },
	}, {
		name:   Stop,
		inject: func(f *Faults, ctx context.Context, in injection) error { return f.cfg.World.Stop(ctx, in.nodes...) },
		effect: func(in injection) string { return "stopping " + in.who() },
	}, {
		name: Poison, targets: oneRegion, inject: (*Faults).poison,
		effect: func(in injection) string {
			return "a row of " + nameOf(in.nodes[0]) + " that the program of every node but its own fails on"
		},
	}, {
		name: PoisonEdge, targets: oneRegion, argument: parseCrash, inject: (*Faults).poisonEdge, writes: true,
		effect: func(in injection) string {
			how := "hangs"
			if in.Crash {
				how = "crashes"
			}
			return nameOf(in.nodes[0]) + " publishes a machine at which the program of every edge " + how
		},
	}, {
		name: Storm, targets: oneRegion, inject: (*Faults).storm, writes: true,
		effect: func(in injection) string { return fmt.Sprintf("%d times the writes in %s", stormFactor, in.who()) },
	}, {
		name: MassDelete, targets: someWorkers, inject: (*Faults).massDelete, writes: true,
		effect: func(in injection) string { return "withdrawing every machine of " + in.who() },
	}, {
		name: Upgrade, targets: oneRegion, argument: parseAtOnce, inject: (*Faults).upgrade, passes: true,
		effect: func(in injection) string {
			how := "one after the other"
			if in.AtOnce {
				how = "all at once"
			}
			return "restarting the nodes of " + in.who() + " " + how + "; their machines run on"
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
		return nil, errors.New("want a time after the target")
	}
	c.Delay, err = link.ParseDelay(words[0])
	return words[1:], err
}

func parseLoss(c *Command, words []string) (rest []string, err error) {
	if len(words) == 0 {
		return nil, errors.New("want a share after the target")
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
func (c Command) Rule(nodes []Node) link.Rule {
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
		in.say(fmt.Sprintf("upgraded %d of %d", done, len(in.nodes)))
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
	in.say(fmt.Sprintf("withdrawn: %d machines of %d workers", n, len(in.nodes)))
	return nil
}
