package cli

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routecheck"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
)

// How many characters of text from a source are printed. The JSON has all.
const (
	maxTagsText   = 60
	maxRoutesText = 120
	maxCheckText  = 500
)

// traitColumns are the columns that a table of machines has only if some machine has a value.
var traitColumns = []struct {
	heading string
	value   func(machineadmin.Machine) string
}{
	{"WEIGHT", func(m machineadmin.Machine) string {
		if m.Weight == nil {
			return ""
		}
		return strconv.Itoa(*m.Weight)
	}},
	{"MAX SHARE", func(m machineadmin.Machine) string {
		if m.Share == 0 {
			return ""
		}
		return percentText(m.Share)
	}},
	{"HOME ONLY", func(m machineadmin.Machine) string {
		if m.HomeOnly == nil || !*m.HomeOnly {
			return ""
		}
		return "yes"
	}},
	{"LAST RESORT", func(m machineadmin.Machine) string {
		if m.LastResort == nil || *m.LastResort || trait.Of(string(m.Metadata)).PortClosed {
			return ""
		}
		return "never"
	}},
	{"ROUTES", func(m machineadmin.Machine) string { return cutText(strings.Join(m.Routes, ","), maxRoutesText) }},
	{"SOURCE", func(m machineadmin.Machine) string { return cutText(m.Source, maxTagsText) }},
	{"TAGS", func(m machineadmin.Machine) string { return cutText(strings.Join(m.Tags, ","), maxTagsText) }},
}

// withTraitColumns appends the traitColumns to a table that has a row for each machine.
func withTraitColumns(heading []string, rows [][]string, machines []machineadmin.Machine) ([]string, [][]string) {
	for _, column := range traitColumns {
		if !slices.ContainsFunc(machines, func(m machineadmin.Machine) bool { return column.value(m) != "" }) {
			continue
		}
		heading = append(heading, column.heading)
		for i, m := range machines {
			rows[i] = append(rows[i], column.value(m))
		}
	}
	return heading, rows
}

// printChecks prints the last result of each machine that has one.
func printChecks(p *printer, machines []machineadmin.Machine) {
	gap := "\n"
	for _, m := range machines {
		parts := []string{m.Result, strings.TrimSpace(m.Output)}
		parts = slices.DeleteFunc(parts, func(s string) bool { return s == "" })
		if len(parts) == 0 || m.StoppedWithHost() {
			continue
		}
		text := cutText(strings.Join(slices.Compact(parts), ": "), maxCheckText)
		if m.Unwritable {
			text = "unknown, because " + evidence.WhyUnwritable
		}
		fmt.Fprintf(p.out, "%sLast check of %s\n", gap, printable.Line(m.ID+": "+text))
		if m.Source != "" && (m.Health == "failing" || m.Health == "warning") {
			fmt.Fprintf(p.out, "  Anything that the check printed stays on %s: journalctl -u firebreak-worker\n", printable.Line(m.Worker))
		}
		gap = ""
	}
}

// printPortHint prints the first advice about a port that a source has guessed.
func printPortHint(p *printer, machines []machineadmin.Machine) {
	for _, m := range machines {
		if hint := m.PortHint(); hint != "" {
			fmt.Fprintf(p.out, "\n%s\n", printable.Line(hint))
			return
		}
	}
}

// noteMisspeltProtocol names the first protocol of a list that looks misspelt. Without a route, any
// protocol is valid.
func noteMisspeltProtocol(e *env, list machineadmin.List) {
	for _, m := range list.Machines {
		for _, s := range m.GetServices() {
			if err := routecheck.Protocol(s.GetProtocol()); err != nil {
				e.note("machine %s: %v", m.GetId(), err)
				return
			}
		}
	}
}

// cutText returns at most n characters of a text, and marks a cut.
func cutText(text string, n int) string {
	if short := fmt.Sprintf("%.*s", n, text); short != text {
		return short + "…"
	}
	return text
}
