package statussurvey

import (
	"cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
)

// Programs returns what each process runs. A process that gave no status of its own has the
// version that its peers know.
func (s Survey) Programs() []release.Process {
	var out []release.Process
	index := map[[2]string]int{}
	add := func(p release.Process) {
		i, known := index[[2]string{p.Role, p.Name}]
		if !known {
			index[[2]string{p.Role, p.Name}], out = len(out), append(out, p)
		} else if out[i].Version == "" {
			out[i].Version = p.Version
		}
	}
	for _, p := range s.Processes {
		name := alarm.NodePath(p.Region, cmp.Or(p.Name, p.Address))
		add(release.Process{Role: p.Role, Name: name, Version: p.Version})
	}
	for _, p := range s.Processes {
		for _, m := range p.Members {
			name := alarm.NodePath(p.Region, m.Node)
			add(release.Process{Role: p.Role, Name: name, Version: m.Version})
		}
	}
	return out
}
