package sim

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
)

// ParseScript reads a script: the actions that a failure prints, and commands of package
// devfleet on regions r0, r1 and so on, as in "5s kill region r0". Commands that write or wait are
// not for scripts.
func ParseScript(text string) (kernel.Script, error) {
	s := kernel.Script{}
	err := fault.ReadScript(strings.NewReader(text), func(_ int, at time.Duration, words []string) error {
		a, err := kernel.ParseAction(at, words)
		if c, bad := fault.Parse(words); bad == nil {
			if !slices.Contains([]fault.Kind{fault.Partition, fault.Delay, fault.Loss, fault.Kill, fault.Stop, fault.Heal}, c.Kind) {
				return fmt.Errorf("%s: %w in a script", c.Kind, devfleet.ErrNotSimulated)
			}
			a, err = kernel.Action{At: at, Kind: c.String()}, nil
		}
		s = append(s, a)
		return err
	})
	return s, err
}

// obey carries out a command of package devfleet. A heal does not wait until the nodes are ready.
func (f *simulation) obey(c fault.Command) error {
	nodes, do := f.plan.Nodes, server.start
	if c.Kind != fault.Heal {
		var err error
		if nodes, err = c.Target.Resolve(f.plan); err != nil {
			return fmt.Errorf("%v: %w", c, err)
		}
	}
	switch c.Kind {
	case fault.Heal:
		f.world.Net.Heal()
	case fault.Kill:
		do = server.crash
	case fault.Stop:
		do = server.stop
	default:
		f.addRule(c.Rule(nodes))
		return nil
	}
	for _, n := range nodes {
		do(f.server(n))
	}
	return nil
}

// server is a process or the router.
type server interface {
	Up() bool
	start() // if it is down
	stop()
	crash()
}

func (f *simulation) server(n devfleet.Node) server {
	if p := f.named[string(n.Name)]; p != nil {
		return p
	}
	return f.router
}

// addRule makes the network worse. The rule names nodes as devfleet does, with their region.
func (f *simulation) addRule(r link.Rule) {
	for _, nodes := range []*[]link.Node{&r.Nodes, &r.To} {
		*nodes = slices.Clone(*nodes)
		for i, n := range *nodes {
			(*nodes)[i] = link.Node(path.Base(string(n)))
		}
	}
	f.world.Net.Add(r)
}
