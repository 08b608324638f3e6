package sim

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/link"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
)

// ParseScript reads a script: the actions that a failure prints, and commands of package
// lab on regions r0, r1 and so on, as in "5s kill region r0". Commands that write or wait are
// not for scripts.
func ParseScript(text string) (kernel.Script, error) {
	s := kernel.Script{}
	err := lab.ReadScript(strings.NewReader(text), func(_ int, at time.Duration, words []string) error {
		a, err := kernel.ParseAction(at, words)
		if c, bad := lab.Parse(words); bad == nil {
			if !slices.Contains([]lab.Kind{lab.Partition, lab.Delay, lab.Loss, lab.Kill, lab.Stop, lab.Heal}, c.Kind) {
				return fmt.Errorf("%s: %w in a script", c.Kind, lab.ErrNotSimulated)
			}
			a, err = kernel.Action{At: at, Kind: c.String()}, nil
		}
		s = append(s, a)
		return err
	})
	return s, err
}

// obey carries out a command of package lab. A heal does not wait until the nodes are ready.
func (f *simulation) obey(c lab.Command) error {
	nodes, do := f.plan.Nodes, server.start
	if c.Kind != lab.Heal {
		var err error
		if nodes, err = c.Target.Resolve(f.plan); err != nil {
			return fmt.Errorf("%v: %w", c, err)
		}
	}
	switch c.Kind {
	case lab.Heal:
		f.world.Net.Heal()
	case lab.Kill:
		do = server.crash
	case lab.Stop:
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

func (f *simulation) server(n lab.Node) server {
	if p := f.named[string(n.Name)]; p != nil {
		return p
	}
	return f.router
}

// addRule makes the network worse. The rule names nodes as lab does, with their region.
func (f *simulation) addRule(r link.Rule) {
	for _, nodes := range []*[]link.Node{&r.Nodes, &r.To} {
		*nodes = slices.Clone(*nodes)
		for i, n := range *nodes {
			(*nodes)[i] = link.Node(path.Base(string(n)))
		}
	}
	f.world.Net.Add(r)
}
