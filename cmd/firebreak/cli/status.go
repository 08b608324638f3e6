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
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
)

func (e *env) printStatus(all []nodeStatus, found []trouble.Trouble) error {
	run := programs(all)
	versions, waits := release.Versions(run), release.Waits(run)
	asked := slices.DeleteFunc(slices.Clone(all), func(s nodeStatus) bool { return s.unasked })
	switch e.format {
	case formatJSON:
		return e.json(struct {
			Nodes     []nodeStatus      `json:"nodes"`
			Attention []trouble.Trouble `json:"attention"`
			Versions  []release.Version `json:"versions"`
			Waiting   []release.Wait    `json:"waiting"`
		}{asked, append([]trouble.Trouble{}, found...), versions, waits})
	case formatNDJSON:
		for _, s := range asked {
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
		if !s.unasked || !s.Answers {
			rows = append(rows, s.row())
		}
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

// maxEffectsShown limits the effects that are printed below one trouble.
const maxEffectsShown = 8

// attention prints each trouble as a paragraph. Every command ends its line, so that it can be copied.
func (e *env) attention(found []trouble.Trouble) error {
	lines := []string{"NEEDS ATTENTION"}
	for i, t := range found {
		if i > 0 {
			lines = append(lines, "")
		}
		lines = append(lines, troubleText(t, "")...)
		for _, effect := range t.Effects[:min(len(t.Effects), maxEffectsShown)] {
			if effect.Kind == t.Kind { // a part of it, with a remedy of its own
				lines = append(lines, troubleText(effect, "  ")...)
			} else {
				lines = append(lines, "  also: "+effect.Title)
			}
		}
		if more := len(t.Effects) - maxEffectsShown; more > 0 {
			lines = append(lines, fmt.Sprintf("  and %d more: see --output json", more))
		}
	}
	for _, line := range lines {
		if _, err := fmt.Fprintln(e.out, printable.Text(line)); err != nil {
			return err
		}
	}
	return nil
}

// troubleText returns the title, text and steps of a trouble. That of an older router has only a text.
func troubleText(t trouble.Trouble, indent string) []string {
	notes := string(t.Severity)
	if t.AgeMS >= 1000 {
		notes += ", for " + ageText(t.AgeMS)
	}
	if t.Stale {
		notes += ", as it last said"
	}
	head := cmp.Or(t.Title, abbreviate(t.Where))
	if notes != "" {
		head += " (" + strings.TrimPrefix(notes, ", ") + ")"
	}
	out := []string{indent + head, indent + "  " + cmp.Or(t.Text, t.What)}
	for _, s := range t.Steps {
		if s.Host != "" && len(s.Command) > 0 {
			s.Text += " (on the host of " + s.Host + ")"
		}
		out = append(out, indent+"  "+s.String())
	}
	return out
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

// nodePath returns region/name, which --node accepts.
func nodePath(region, name string) string { return trouble.NodePath(region, name) }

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
		state = cmp.Or(strings.Replace(s.State, "unreachable", "no answer", 1), "no answer")
	case !s.Ready:
		state = "not ready"
	}
	if ends := time.UnixMilli(s.CertificateEnds); s.CertificateEnds > 0 && time.Until(ends) < identity.ExpiryNotice {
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
