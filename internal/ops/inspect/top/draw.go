package top

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

const (
	keptChanges   = 100 // how many changes are remembered
	latestChanges = 20  // how many changes are shown if the height is unlimited
	fewestChanges = 6   // how many changes are shown at least, if there are as many
)

// line is a line of output. The style applies to the whole line.
type line struct {
	style string // parameter of the terminal's colour sequence; empty for none
	text  string
}

const (
	headStyle = "1"
	goodStyle = "32"
	oddStyle  = "33"
	badStyle  = "31"
)

// colourless reports whether colours are disabled by the user or the terminal.
func colourless() bool { return os.Getenv("NO_COLOR") != "" || dumbTerminal() }

// dumbTerminal reports whether the terminal may not understand escape sequences.
func dumbTerminal() bool {
	term := os.Getenv("TERM")
	return term == "" || term == "dumb"
}

// styled returns the line with its colour. The text alone has the same
// information.
func (l line) styled(terminal bool) string {
	if l.style == "" || !terminal || colourless() {
		return l.text
	}
	return "\x1b[" + l.style + "m" + l.text + "\x1b[m"
}

// picture returns the lines for the given size. Zero columns or height means no
// limit.
func (t *Top) picture(columns, height int) []line {
	out := t.headLines()
	if t.readError != nil {
		out = append(out, line{badStyle, "showing the last known state: " + t.readError.Error()})
	}
	alarms, regions, changes := t.alarmLines(columns), t.regionLines(), t.changeLines()
	if height > 0 {
		left := height - len(out) - 3 // one empty line before each part
		least := min(len(changes), fewestChanges)
		regions = firstLines(regions, left-min(len(alarms), left/2)-least, "regions")
		alarms = firstLines(alarms, left-len(regions)-least, "lines; firebreak status shows all")
		if n := left - len(regions) - len(alarms); len(changes) > n {
			changes = slices.Concat(changes[:1], changes[len(changes)-max(0, n-1):])
		}
	}
	if height == 0 && len(changes) > latestChanges {
		changes = slices.Concat(changes[:1], changes[len(changes)-latestChanges:])
	}
	for _, part := range [][]line{alarms, regions, changes} {
		if len(part) > 0 {
			out = append(append(out, line{}), part...)
		}
	}
	for i := range out {
		out[i].text = truncate(printable.Text(out[i].text), columns)
	}
	if height > 0 {
		out = out[:min(len(out), height)]
	}
	return out
}

// firstLines keeps the heading and as many lines as fit, and counts the others.
func firstLines(lines []line, most int, what string) []line {
	most = max(most, 2)
	if len(lines) <= most {
		return lines
	}
	return append(slices.Clip(lines[:most-1]), line{"", fmt.Sprintf("… %d more %s", len(lines)-most+1, what)})
}

// truncate shortens a text to a number of columns. Zero means no limit.
func truncate(text string, columns int) string {
	if columns <= 0 || utf8.RuneCountInString(text) <= columns {
		return text
	}
	return string([]rune(text)[:columns-1]) + "…"
}

// headLines summarizes the fleet in two or three lines.
func (t *Top) headLines() []line {
	f := t.fleet
	open, machines, up, all := 0, uint64(0), 0, 0
	for _, r := range f.Regions {
		if !r.Covered {
			open++
		}
		machines += r.Machines
		up += r.NodesUp
		all += r.NodesUp + r.NodesDoubt + r.NodesDown
	}
	verdict, style := alarm.Headline(f.Alarms, f.Warnings), oddStyle
	if verdict == alarm.Calm {
		style = goodStyle
	}
	if open > 0 {
		style = badStyle
	}
	out := []line{
		{style, fmt.Sprintf("%s %s: %s", timeOfDay(f.AtMS), f.Name, printable.Line(verdict))},
		{"", fmt.Sprintf("%d machines, %d of %d nodes up, according to router %s", machines, up, all, f.Router.Name)},
	}
	if r := f.Runway; r != nil && r.GlobalDown {
		out = append(out, line{badStyle, r.Text(time.UnixMilli(f.AtMS))})
	} else if r != nil {
		out = append(out, line{"", r.Text(time.UnixMilli(f.AtMS))})
	}
	return out
}

// regionLines is a table of the regions, those with problems first.
func (t *Top) regionLines() []line {
	list := slices.Clone(t.fleet.Regions)
	rank := func(r overview.Region) int {
		switch {
		case !r.Covered:
			return 0
		case r.NodesDown+r.NodesDoubt > 0 || r.Contested+r.Withheld+r.Braked > 0:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(list, func(a, b overview.Region) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), overview.CompareNames(a.Name, b.Name))
	})
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "REGION\tSTATE\tNODES\tMACHINES\tAPPS\tUPDATES/S\tP99\tNOT UP")
	for _, r := range list {
		state, p99 := "answers", "-"
		switch {
		case !r.Covered:
			state = "does not answer"
		case r.Draining:
			state = "draining"
		}
		if r.P99MS >= 0 {
			p99 = fmt.Sprintf("%dms", r.P99MS)
		}
		fmt.Fprintf(w, "%s\t%s\t%d/%d\t%d\t%d\t%s\t%s\t%s\n",
			truncate(r.Name, 24), state, r.NodesUp, r.NodesUp+r.NodesDoubt+r.NodesDown,
			r.Machines, r.Apps, formatRate(r.Updates), p99, t.nodesNotUp(r.Name))
	}
	_ = w.Flush() // cannot fail: b is in memory
	var out []line
	for i, text := range strings.Split(strings.TrimSuffix(b.String(), "\n"), "\n") {
		style := headStyle
		if i > 0 {
			style = []string{badStyle, oddStyle, ""}[rank(list[i-1])]
		}
		out = append(out, line{style, strings.TrimRight(text, " ")})
	}
	return out
}

// nodesNotUp lists the nodes of a region that are not alive, with their states.
func (t *Top) nodesNotUp(region string) string {
	var out []string
	for _, n := range t.fleet.Nodes {
		if n.Region != region || n.State == "alive" || n.State == "unreachable" {
			continue
		}
		text := n.Name + " " + n.State
		if n.StateAgeMS > 0 {
			text += " " + coverage.AgeText(n.StateAgeMS)
		}
		out = append(out, text)
	}
	return alarm.Abbreviate(out)
}

// formatRate formats a number per second. Negative means unknown.
func formatRate(n float64) string {
	switch {
	case n < 0:
		return "-"
	case n < 9.95:
		return strconv.FormatFloat(n, 'f', 1, 64)
	}
	return strconv.FormatFloat(math.Round(n), 'f', 0, 64)
}

// timeOfDay formats a time of day in the format that the flags of commands accept.
func timeOfDay(ms int64) string { return time.UnixMilli(ms).UTC().Format("15:04:05Z") }

// changeLines lists the latest changes, the newest last.
func (t *Top) changeLines() []line {
	if len(t.changes) == 0 {
		return nil
	}
	out := []line{{headStyle, "WHAT CHANGED"}}
	for _, c := range t.changes {
		style := ""
		if !c.Good {
			style = badStyle
		}
		out = append(out, line{style, timeOfDay(c.AtMS) + " " + c.String()})
	}
	return out
}
