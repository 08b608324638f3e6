package fault

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Target is the nodes that a fault is about. One field is set.
type Target struct {
	Region fleet.Region
	Nodes  []string // region/name, global/name, router/name
	Tier   devfleet.Role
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
		return Command{}, errors.New("no command given")
	}
	c, all := Command{Kind: Kind(words[0])}, Kinds()
	if !slices.Contains(all, words[0]) {
		return c, fmt.Errorf("unknown fault %q: want %s or heal", words[0], strings.Join(all[:len(all)-1], ", "))
	}
	rest, err := c.parse(words[1:])
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("unexpected argument %q", strings.Join(rest, " "))
	}
	if err != nil {
		return c, fmt.Errorf("%s: %w", c.Kind, err)
	}
	return c, nil
}

// parse reads the target and the argument, and returns the words that are left.
func (c *Command) parse(words []string) (rest []string, err error) {
	if c.Kind == Heal {
		return words, nil
	}
	c.Target, rest, err = parseTarget(words)
	switch k := c.kind(); {
	case err != nil:
		return nil, err
	case k.targets == oneRegion && c.Target.Region == "":
		return nil, errors.New(`want "region R"`)
	case k.targets == someWorkers && c.Target.Tier != "":
		return nil, errors.New(`want "region R" or "node R/N"`)
	case k.argument != nil:
		return k.argument(c, rest)
	}
	return rest, nil
}

var errTarget = errors.New(`want a target: "region R", "node R/N", "globals" or "routers"`)

func parseTarget(words []string) (t Target, rest []string, err error) {
	if len(words) == 0 {
		return t, nil, errTarget
	}
	switch words[0] {
	case "globals":
		return Target{Tier: devfleet.Global}, words[1:], nil
	case "routers":
		return Target{Tier: devfleet.Router}, words[1:], nil
	case "region", "node":
	default:
		return t, nil, errTarget
	}
	if len(words) < 2 || words[1] == "" {
		return t, nil, fmt.Errorf("the %s name is missing", words[0])
	}
	if words[0] == "region" {
		return Target{Region: fleet.Region(words[1])}, words[2:], nil
	}
	nodes := strings.Split(words[1], ",")
	slices.Sort(nodes)
	return Target{Nodes: slices.Compact(nodes)}, words[2:], nil
}

// Check reports whether the command's names exist.
func (c Command) Check(p devfleet.Plan) error {
	if c.Kind == Heal {
		return nil
	}
	nodes, err := c.Target.Resolve(p)
	if err != nil {
		return fmt.Errorf("%s: %w", c.Kind, err)
	}
	for _, n := range nodes {
		if c.kind().targets == someWorkers && (n.Role != devfleet.Region || p.IsGuest(n.Place())) {
			return fmt.Errorf("%s: %v has no machines", c.Kind, n)
		}
	}
	return nil
}

// nodes returns the nodes that a fault hits. A fault of a region's hosts or network hits its guest too.
func (c Command) nodes(p devfleet.Plan) ([]devfleet.Node, error) {
	nodes, err := c.Target.Resolve(p)
	if err != nil || c.kind().targets != anyNodes {
		return nodes, err
	}
	for _, guest := range p.Guests {
		if guest.Where() == c.Target.Region {
			nodes = append(nodes, guest)
		}
	}
	return nodes, nil
}

// Resolve returns the nodes of a target, and a guest only if it is named. A region of a flat fleet
// is the part of it that would be that region.
func (t Target) Resolve(p devfleet.Plan) ([]devfleet.Node, error) {
	switch {
	case t.Tier != "":
		return p.Of(t.Tier), nil
	case t.Region != "":
		nodes := p.At(t.Region)
		if len(nodes) == 0 {
			return nil, fmt.Errorf("unknown region %q", string(t.Region))
		}
		return nodes, nil
	}
	var out []devfleet.Node
	all := slices.Concat(p.Nodes, p.Guests)
	for _, name := range t.Nodes {
		i := slices.IndexFunc(all, func(n devfleet.Node) bool { return name == nameOf(n) })
		if i < 0 {
			return nil, fmt.Errorf("unknown node %q", name)
		}
		out = append(out, all[i])
	}
	return out, nil
}

// nameOf returns a node's name in commands. In a flat fleet it is the name that the node
// would have in a region, so that the same script runs on both.
func nameOf(n devfleet.Node) string {
	if n.Site != "" {
		return string(n.Site) + "/" + string(n.Name)
	}
	return n.String()
}

// spared describes what the command should not affect.
func (c Command) spared(p devfleet.Plan, nodes []devfleet.Node) string {
	if c.Kind == PoisonEdge {
		return "should stay unaffected: all nodes; with canaries, the edges of other regions"
	}
	regions, tiers := scope(nodes)
	var others []string
	for _, r := range p.Spec.Where() {
		if !slices.Contains(regions, r) {
			others = append(others, string(r))
		}
	}
	what := "nodes, data and requests in " + strings.Join(others, ", ")
	switch {
	case len(others) == 0:
		what = "nothing, because the fault covers every region"
	case slices.Contains(tiers, devfleet.Global):
		what += "; reads and writes in every region; data that routers and catalogs already have. " +
			"Apps that enter or leave a region will show up late"
	case slices.Contains(tiers, devfleet.Router):
		what += "; reads and writes in every region; data that catalogs already have"
	case c.kind().writes:
	default:
		what += "; also requests to the target's machines, which keep running"
	}
	if len(p.Spec.Sites) > 0 {
		what = "nothing is guaranteed, because in a flat fleet every node stores every row"
	}
	return "should stay unaffected: " + what
}
