package real

import "github.com/firebreak-dev/firebreak/internal/dev/devfleet"

// Install makes child processes run another program from their next start on.
func (f *Fleet) Install(program string, nodes ...devfleet.Node) {
	for _, n := range nodes {
		f.members[n.String()].program.Store(&program)
	}
}

func (f *Fleet) program(n devfleet.Node) string {
	if p := f.members[n.String()].program.Load(); p != nil {
		return *p
	}
	return f.cfg.Binary
}
