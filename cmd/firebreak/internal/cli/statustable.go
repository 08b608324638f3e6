package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/certexpiry"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
)

// processRows returns the rows of the long table. Of the nodes that only their peers describe, it has those
// that are down or being drained.
func processRows(all []statussurvey.Process) (rows [][]string) {
	for _, s := range all {
		if !s.Unasked || !s.Answers {
			rows = append(rows, processRow(s))
		}
	}
	return markDraining(rows, all)
}

func printProcesses(p *printer, all []statussurvey.Process) error {
	heading := []string{"ROLE", "REGION", "NAME", "ADDRESS", "STATE", "MACHINES", "ROWS", "BEHIND", "WITHHELD", "STATE HASH"}
	return p.table(heading, processRows(all))
}

// printProcessGroups prints one row for all processes with the same role, region and state.
func printProcessGroups(p *printer, all []statussurvey.Process) error {
	type group struct{ role, region, state string }
	var groups []group
	names := map[group][]string{}
	for _, row := range processRows(all) {
		g := group{row[0], row[1], row[4]}
		if names[g] == nil {
			groups = append(groups, g)
		}
		names[g] = append(names[g], row[2])
	}
	var rows [][]string
	for _, g := range groups {
		rows = append(rows, []string{g.role, g.region, firstNames(names[g]), g.state})
	}
	return p.table([]string{"ROLE", "REGION", "NAMES", "STATE"}, rows)
}

// maxNamesInRow keeps a row of the short table on one line.
const maxNamesInRow = 6

func firstNames(names []string) string {
	if len(names) <= maxNamesInRow {
		return strings.Join(names, ", ")
	}
	shown := names[:maxNamesInRow-1]
	return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), len(names)-len(shown))
}

// markDraining marks the rows of workers that are being drained. It adds rows
// for workers that were not asked.
func markDraining(rows [][]string, all []statussurvey.Process) [][]string {
	marked := map[string]bool{}
	for _, s := range all {
		for _, worker := range s.Draining {
			if marked[alarm.NodePath(s.Region, worker)] {
				continue
			}
			marked[alarm.NodePath(s.Region, worker)] = true
			i := slices.IndexFunc(rows, func(row []string) bool {
				return row[0] == "region" && row[1] == s.Region && row[2] == worker
			})
			if i >= 0 {
				rows[i][4] += ", draining"
			} else {
				rows = append(rows, []string{"region", s.Region, worker, "", "draining", "", "", "", "", ""})
			}
		}
	}
	return rows
}

// printCheckpoints prints the state of the checkpoints, if any node makes some.
func printCheckpoints(p *printer, all []statussurvey.Process) error {
	ago := func(ms int64, before string) string {
		if ms == 0 {
			return before
		}
		return time.Since(time.UnixMilli(ms)).Round(time.Second).String() + " ago"
	}
	var rows [][]string
	for _, s := range all {
		if c := s.Checkpoints; c != nil {
			rows = append(rows, []string{
				alarm.NodePath(s.Region, s.Name), c.To, cmp.Or(c.Survives, "?"),
				ago(c.Complete, "none yet"), ago(c.Restored, "not tested yet; the first test runs within a day"),
			})
		}
	}
	if len(rows) == 0 {
		return nil
	}
	fmt.Fprintln(p.out)
	return p.table([]string{"CHECKPOINTS OF", "TO", "SAFE IF YOU LOSE", "UP TO", "LAST RESTORED"}, rows)
}

func processRow(s statussurvey.Process) []string {
	state := "ready"
	switch {
	case !s.Answers:
		state = cmp.Or(strings.Replace(s.State, "unreachable", "no answer", 1), "no answer")
	case !s.Ready:
		state = "not ready"
	}
	if ends := time.UnixMilli(s.CertificateEnds); s.CertificateEnds > 0 && !s.Joined && time.Until(ends) < certexpiry.Notice {
		state += ", certificate expires " + ends.UTC().Format(time.DateOnly)
	}
	n := func(v uint64) string { return strconv.FormatUint(v, 10) }
	if !s.Answers || s.Role == "edge" {
		return []string{s.Role, cmp.Or(s.Region, s.Home), s.Name, s.Address, state, "", "", "", "", ""}
	}
	machines := "" // machines that would be lost with this host; only region nodes have any
	if s.Own != nil {
		machines = n(*s.Own)
	}
	return []string{
		s.Role, s.Region, s.Name, s.Address, state,
		machines, n(s.Rows), n(s.Behind()), n(s.Withheld), s.Root[:min(8, len(s.Root))],
	}
}

// printVersions prints which processes run which version, unless all known versions are equal.
func printVersions(p *printer, versions []release.Version) error {
	known := 0
	var rows [][]string
	for _, v := range versions {
		if v.Version != "" {
			known++
		}
		rows = append(rows, []string{cmp.Or(v.Version, "?"), strconv.Itoa(len(v.Processes)), alarm.Abbreviate(v.Processes)})
	}
	if known < 2 {
		return nil
	}
	fmt.Fprintln(p.out)
	return p.table([]string{"VERSION", "PROCESSES", "RUNS ON"}, rows)
}
