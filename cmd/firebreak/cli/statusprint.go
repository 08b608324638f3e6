package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
)

func (e *env) printStatus(all []nodeStatus, found []trouble.Trouble) error {
	run := programs(all)
	versions, waits := release.Versions(run), release.Waits(run)
	switch e.format {
	case formatJSON:
		return e.json(struct {
			Nodes     []nodeStatus      `json:"nodes"`
			Attention []trouble.Trouble `json:"attention"`
			Versions  []release.Version `json:"versions"`
			Waiting   []release.Wait    `json:"waiting"`
		}{all, append([]trouble.Trouble{}, found...), versions, waits})
	case formatNDJSON:
		for _, s := range all {
			if err := e.json(s); err != nil {
				return err
			}
		}
		return nil
	}
	if len(found) > 0 {
		if err := e.attention(found); err != nil {
			return err
		}
		fmt.Fprintln(e.out)
	}
	var rows [][]string
	for _, s := range all {
		rows = append(rows, s.row())
	}
	for _, m := range trouble.MissingMembers(processes(all)) {
		rows = append(rows, []string{m.Role, m.Region, m.Name, "", m.State, "", "", "", "", ""})
	}
	rows = markDraining(rows, all)
	if err := e.table([]string{"ROLE", "REGION", "NAME", "ADDRESS", "STATE", "MACHINES", "ROWS", "BEHIND", "WITHHELD", "ROOT"}, rows); err != nil {
		return err
	}
	if err := e.printCopies(all); err != nil {
		return err
	}
	return e.printVersions(versions, waits)
}

// markDraining marks the rows of workers that are being drained. It adds rows
// for workers that were not asked.
func markDraining(rows [][]string, all []nodeStatus) [][]string {
	marked := map[string]bool{}
	for _, s := range all {
		for _, worker := range s.Draining {
			if marked[nodePath(s.Region, worker)] {
				continue
			}
			marked[nodePath(s.Region, worker)] = true
			i := slices.IndexFunc(rows, func(row []string) bool { return row[0] == "region" && row[1] == s.Region && row[2] == worker })
			if i >= 0 {
				rows[i][4] += ", draining"
			} else {
				rows = append(rows, []string{"region", s.Region, worker, "", "draining", "", "", "", "", ""})
			}
		}
	}
	return rows
}

// printAttention prints the problems below an answer, if there are any.
func (e *env) printAttention(found []trouble.Trouble) error {
	if len(found) == 0 {
		return nil
	}
	fmt.Fprintln(e.out)
	return e.attention(found)
}

func (e *env) attention(found []trouble.Trouble) error {
	var rows [][]string
	for _, t := range found {
		age := ""
		if t.AgeMS > 0 {
			age = (time.Duration(t.AgeMS) * time.Millisecond).Round(time.Second).String()
		}
		rows = append(rows, []string{abbreviate(t.Where), age, t.What})
	}
	return e.table([]string{"NEEDS ATTENTION", "FOR", "WHAT"}, rows)
}

// printCopies prints the state of the checkpoints, if any node makes some.
func (e *env) printCopies(all []nodeStatus) error {
	ago := func(ms int64, before string) string {
		if ms == 0 {
			return before
		}
		return time.Since(time.UnixMilli(ms)).Round(time.Second).String() + " ago"
	}
	var rows [][]string
	for _, s := range all {
		if c := s.Checkpoints; c != nil {
			rows = append(rows, []string{nodePath(s.Region, s.Name), c.To, cmp.Or(c.Survives, "?"), ago(c.Complete, "none yet"), ago(c.Restored, "first drill within a day")})
		}
	}
	if len(rows) == 0 {
		return nil
	}
	fmt.Fprintln(e.out)
	return e.table([]string{"COPIES OF", "TO", "SURVIVE LOSS OF", "UP TO", "LAST RESTORED"}, rows)
}

// abbreviate lists up to three names. Of more, it lists two and counts the rest.
func abbreviate(names []string) string {
	if len(names) <= 3 {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:2], ", "), len(names)-2)
}

func (s nodeStatus) row() []string {
	state := "ready"
	switch {
	case !s.Answers:
		state = cmp.Or(strings.Replace(s.state, "unreachable", "no answer", 1), "no answer")
	case !s.Ready:
		state = "not ready"
	}
	if ends := time.UnixMilli(s.CertificateEnds); s.CertificateEnds > 0 && time.Until(ends) < certificateNotice {
		state += ", certificate ends " + ends.UTC().Format(time.DateOnly)
	}
	n := func(v uint64) string { return strconv.FormatUint(v, 10) }
	if !s.Answers || s.Role == "edge" {
		return []string{s.Role, s.Region, s.Name, s.Address, state, "", "", "", "", ""}
	}
	machines := "" // machines that would be lost with this host; older nodes do not report them
	if s.Own != nil {
		machines = n(*s.Own)
	}
	return []string{s.Role, s.Region, s.Name, s.Address, state, machines, n(s.Rows), n(s.behind()), n(s.Withheld), s.Root[:min(8, len(s.Root))]}
}

// behind returns how many changesets the node lacks, as far as known.
func (s nodeStatus) behind() uint64 {
	most := s.Gaps
	for _, m := range s.Members {
		most = max(most, m.Behind)
	}
	return most
}
