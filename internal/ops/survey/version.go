package cli

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/fleet/release"
)

// programs returns what each process runs. A process that gave no status of its own has the
// version that its peers know.
func programs(all []nodeStatus) []release.Process {
	var out []release.Process
	index := map[[2]string]int{}
	add := func(p release.Process) {
		i, known := index[[2]string{p.Role, p.Name}]
		if !known {
			index[[2]string{p.Role, p.Name}], out = len(out), append(out, p)
		} else if out[i].Version == "" {
			out[i].Version, out[i].Protocol = p.Version, cmp.Or(p.Protocol, out[i].Protocol)
		}
	}
	for _, s := range all {
		add(release.Process{Role: s.Role, Name: nodePath(s.Region, cmp.Or(s.Name, s.Address)), Version: s.Version, Protocol: s.Protocol})
	}
	for _, s := range all {
		for _, m := range s.Members {
			add(release.Process{Role: s.Role, Name: nodePath(s.Region, m.Node), Version: m.Version, Protocol: m.Protocol})
		}
	}
	return out
}

// printVersions prints which processes run which version, and what waits for the older ones.
// It prints nothing if all known versions are equal and nothing waits.
func (e *env) printVersions(versions []release.Version, waits []release.Wait) error {
	known := 0
	var rows [][]string
	for _, v := range versions {
		if v.Version != "" {
			known++
		}
		rows = append(rows, []string{cmp.Or(v.Version, "?"), strconv.Itoa(len(v.Processes)), abbreviate(v.Processes)})
	}
	if known < 2 && len(waits) == 0 {
		return nil
	}
	fmt.Fprintln(e.out)
	if err := e.table([]string{"VERSION", "PROCESSES", "RUNS ON"}, rows); err != nil || len(waits) == 0 {
		return err
	}
	rows = nil
	for _, w := range waits {
		rows = append(rows, []string{abbreviate(w.For), w.What})
	}
	fmt.Fprintln(e.out)
	return e.table([]string{"UPGRADE", "TO GET"}, rows)
}
