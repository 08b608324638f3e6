package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/lab/link"
)

// Kind is the first word of a command.
type Kind string

// The kinds of faults, and Heal, which mends all of them.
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

// Kinds lists the first words of all commands.
func Kinds() []string {
	return []string{"partition", "delay", "loss", "kill", "stop", "poison", "poison-edge", "storm", "mass-delete", "upgrade", "heal"}
}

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
  heal                           mends everything
TARGET is "region R", "node R/N,R/N" (also global/N, router/N), "globals" or "routers".`

// Target is the nodes that a fault is about. One field is set.
type Target struct {
	Region fleet.Region
	Nodes  []string // region/name, global/name, router/name
	Tier   Role
}

// String is the target as it is written in a command.
func (t Target) String() string {
	switch {
	case t.Region != "":
		return "region " + string(t.Region)
	case t.Tier != "":
		return string(t.Tier) + "s"
	}
	return "node " + strings.Join(t.Nodes, ",")
}

// Command is one fault, or the end of all.
type Command struct {
	Kind   Kind
	Target Target
	Delay  time.Duration // with kind Delay
	Loss   float64       // with kind Loss, from 0 to 1
	AtOnce bool          // with kind Upgrade: all nodes at one time
	Crash  bool          // with kind PoisonEdge: edges crash; otherwise they hang
}

// String is the command as Parse reads it.
func (c Command) String() string {
	words := []string{string(c.Kind)}
	if c.Kind != Heal {
		words = append(words, c.Target.String())
	}
	switch {
	case c.Kind == Delay:
		words = append(words, c.Delay.String())
	case c.Kind == Loss:
		words = append(words, fmt.Sprintf("%v%%", c.Loss*100))
	case c.AtOnce:
		words = append(words, "at-once")
	case c.Crash:
		words = append(words, "crash")
	}
	return strings.Join(words, " ")
}

// Parse reads a command. Check reports whether its names exist.
func Parse(words []string) (Command, error) {
	if len(words) == 0 {
		return Command{}, errors.New("no command")
	}
	c := Command{Kind: Kind(words[0])}
	rest := words[1:]
	if !slices.Contains(Kinds(), words[0]) {
		return c, fmt.Errorf("unknown fault %q: want partition, delay, loss, kill, stop, poison, poison-edge, storm, mass-delete, upgrade or heal", words[0])
	}
	if c.Kind == Heal {
		return c, nothingLeft(c.Kind, rest)
	}
	var err error
	if c.Target, rest, err = parseTarget(rest); err != nil {
		return c, fmt.Errorf("%s: %w", c.Kind, err)
	}
	if rest, err = c.parseMore(rest); err != nil {
		return c, fmt.Errorf("%s: %w", c.Kind, err)
	}
	return c, nothingLeft(c.Kind, rest)
}

func nothingLeft(k Kind, rest []string) error {
	if len(rest) > 0 {
		return fmt.Errorf("%s: %q is too much", k, strings.Join(rest, " "))
	}
	return nil
}

var errTarget = errors.New(`want a target: "region R", "node R/N", "globals" or "routers"`)

func parseTarget(words []string) (t Target, rest []string, err error) {
	if len(words) == 0 {
		return t, nil, errTarget
	}
	switch words[0] {
	case "globals":
		return Target{Tier: Global}, words[1:], nil
	case "routers":
		return Target{Tier: Router}, words[1:], nil
	case "region", "node":
	default:
		return t, nil, errTarget
	}
	if len(words) < 2 || words[1] == "" {
		return t, nil, fmt.Errorf("%s: want its name", words[0])
	}
	if words[0] == "region" {
		return Target{Region: fleet.Region(words[1])}, words[2:], nil
	}
	nodes := strings.Split(words[1], ",")
	slices.Sort(nodes)
	return Target{Nodes: slices.Compact(nodes)}, words[2:], nil
}

// parseMore reads what follows the target.
func (c *Command) parseMore(rest []string) ([]string, error) {
	next := func(what string) (string, error) {
		if len(rest) == 0 {
			return "", fmt.Errorf("want %s after the target", what)
		}
		word := rest[0]
		rest = rest[1:]
		return word, nil
	}
	switch c.Kind {
	case Delay:
		word, err := next("a time")
		if err == nil {
			c.Delay, err = link.ParseDelay(word)
		}
		return rest, err
	case Loss:
		word, err := next("a share")
		if err == nil {
			c.Loss, err = link.ParseLoss(word)
		}
		return rest, err
	case Poison, PoisonEdge, Storm, Upgrade:
		if c.Target.Region == "" {
			return nil, errors.New("want \"region R\"")
		}
	case MassDelete:
		if c.Target.Tier != "" {
			return nil, errors.New("want \"region R\" or \"node R/N\"")
		}
	}
	if c.Kind == Upgrade && len(rest) > 0 && (rest[0] == "rolling" || rest[0] == "at-once") {
		c.AtOnce = rest[0] == "at-once"
		rest = rest[1:]
	}
	if c.Kind == PoisonEdge && len(rest) > 0 {
		if rest[0] != "hang" && rest[0] != "crash" {
			return nil, fmt.Errorf("%q: want hang or crash", rest[0])
		}
		c.Crash, rest = rest[0] == "crash", rest[1:]
	}
	return rest, nil
}

// Check reports whether the command's names exist.
func (c Command) Check(p Plan) error {
	if c.Kind == Heal {
		return nil
	}
	nodes, err := c.Target.Resolve(p)
	if err != nil {
		return fmt.Errorf("%s: %w", c.Kind, err)
	}
	for _, n := range nodes {
		if c.Kind == MassDelete && (n.Role != Region || p.IsGuest(n.Place())) {
			return fmt.Errorf("%s: %v has no machines", c.Kind, n)
		}
	}
	return nil
}

// Resolve returns the nodes of a target. A region of a flat federation is the
// part of it that would be that region.
func (t Target) Resolve(p Plan) ([]Node, error) {
	switch {
	case t.Tier != "":
		return p.Of(t.Tier), nil
	case t.Region != "":
		nodes := p.At(t.Region)
		if len(nodes) == 0 {
			return nil, fmt.Errorf("there is no region %q", string(t.Region))
		}
		return nodes, nil
	}
	var out []Node
	all := slices.Concat(p.Nodes, p.Guests) // a guest is a target only by its name
	for _, name := range t.Nodes {
		i := slices.IndexFunc(all, func(n Node) bool { return name == nameOf(n) })
		if i < 0 {
			return nil, fmt.Errorf("there is no node %q", name)
		}
		out = append(out, all[i])
	}
	return out, nil
}

// nameOf returns a node's name in commands. In a flat federation it is the name that the node
// would have in a region, so that the same script runs on both.
func nameOf(n Node) string {
	if n.Site != "" {
		return string(n.Site) + "/" + string(n.Name)
	}
	return n.String()
}

// effect describes what the command does.
func (c Command) effect(nodes []Node) string {
	who := fmt.Sprintf("%v (%d nodes)", c.Target, len(nodes))
	switch c.Kind {
	case Partition:
		return "cutting off " + who + " from everybody else"
	case Delay:
		return fmt.Sprintf("%s sends and receives %v later", who, c.Delay)
	case Loss:
		return fmt.Sprintf("%s loses %v%% of what it sends and receives", who, c.Loss*100)
	case Kill:
		return "killing " + who + ": no farewell, nothing more is sent"
	case Stop:
		return "stopping " + who
	case Poison:
		return fmt.Sprintf("a row of %s that the program of every node but its own fails on", nameOf(nodes[0]))
	case PoisonEdge:
		how := "hangs"
		if c.Crash {
			how = "crashes"
		}
		return fmt.Sprintf("%s publishes a machine at which the program of every edge %s", nameOf(nodes[0]), how)
	case Storm:
		return fmt.Sprintf("%d times the writes in %s", stormFactor, who)
	case MassDelete:
		return "withdrawing every machine of " + who
	}
	how := "one after the other"
	if c.AtOnce {
		how = "all at once"
	}
	return "restarting the nodes of " + who + " " + how + "; their machines run on"
}

// spared describes what the command should not affect.
func (c Command) spared(p Plan, nodes []Node) string {
	if c.Kind == PoisonEdge {
		return "should stay unaffected: all nodes; with canaries, all but two edges of each router, and the changes of all other apps"
	}
	regions, tiers := scope(nodes)
	var others []string
	for _, r := range p.Spec.Where() {
		if !slices.Contains(regions, r) {
			others = append(others, string(r))
		}
	}
	what := "rows, restarts and requests in " + strings.Join(others, ", ")
	switch {
	case len(others) == 0:
		what = "nothing: it is everybody"
	case slices.Contains(tiers, Global):
		what += "; every region reads and writes, routers and catalogs keep what they know; apps that come to or leave a region show late"
	case slices.Contains(tiers, Router):
		what += "; every region reads and writes, catalogs keep what they know"
	case c.Kind == MassDelete || c.Kind == Storm:
	default:
		what += "; requests to its machines too, which run on"
	}
	if len(p.Spec.Sites) > 0 {
		what = "nothing for certain: this federation is flat, and every node takes every row"
	}
	return "should stay unaffected: " + what
}

// Step is a line of a script.
type Step struct {
	At      time.Duration // since the fleet was ready, without the time that earlier commands took
	Command Command
	Line    int
}

// Script is a list of commands, sorted by time.
type Script []Step

// ParseScript reads a script of commands, as in "5s kill region iad".
func ParseScript(r io.Reader) (Script, error) {
	var s Script
	err := ReadScript(r, func(line int, at time.Duration, words []string) error {
		c, err := Parse(words)
		s = append(s, Step{at, c, line})
		return err
	})
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(s, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
	return s, nil
}

// Run carries out the commands until ctx ends. The pause before a command counts from the end of
// the one before, so a slow heal does not shorten the next fault.
func (s Script) Run(ctx context.Context, do func(Command) error) error {
	var at time.Duration
	for _, step := range s {
		if backoff.Wait(ctx, step.At-at) != nil {
			return nil
		}
		at = step.At
		if err := do(step.Command); err != nil && ctx.Err() == nil {
			return fmt.Errorf("script line %d: %s: %w", step.Line, step.Command, err)
		}
	}
	return nil
}

// ReadScript reads lines that begin with a time, and calls take with the words after it.
// Empty lines and those that begin with # are skipped. Every bad line is reported, with
// its number.
func ReadScript(r io.Reader, take func(line int, at time.Duration, words []string) error) error {
	return link.ReadLines(r, func(line int, words []string) error {
		at, err := time.ParseDuration(words[0])
		if err != nil || at < 0 {
			return fmt.Errorf("%q is no time: want one and a command, as in \"5s kill region iad\"", words[0])
		}
		return take(line, at, words[1:])
	})
}

// Check reports every line with a name that does not exist in the fleet.
func (s Script) Check(p Plan) error {
	var errs []error
	for _, step := range s {
		if err := step.Command.Check(p); err != nil {
			errs = append(errs, fmt.Errorf("line %d: %w", step.Line, err))
		}
	}
	return errors.Join(errs...)
}
