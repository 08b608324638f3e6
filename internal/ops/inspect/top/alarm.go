package top

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/manual"
)

// alarmLines lists the alarms and warnings of the fleet.
func (t *Top) alarmLines(columns int) []line {
	all := alarm.Problems(t.fleet.Alarms, t.fleet.Warnings)
	if len(all) == 0 {
		return nil
	}
	out := []line{{headStyle, "NEEDS ATTENTION"}}
	for _, a := range all {
		out = append(out, linesOfAlarm(a.Alarm, columns)...)
	}
	if slices.ContainsFunc(out, func(l line) bool { return manual.IsNamedIn(l.text) }) {
		for _, text := range wrap(strings.ReplaceAll(manual.Location, "\n", " "), columns) {
			out = append(out, line{"", text})
		}
	}
	return out
}

// linesOfAlarm returns an alarm's title, its text, its steps and the titles of its effects. A
// command has a line to itself, so that people can copy it.
func linesOfAlarm(t alarm.Alarm, columns int) (out []line) {
	add := func(style, first, rest, text string) {
		for i, part := range wrap(printable.Text(text), columns-utf8.RuneCountInString(rest)) {
			if i > 0 {
				first = rest
			}
			out = append(out, line{style, first + part})
		}
	}
	title := t.Title
	if t.AgeMS > 0 {
		title += ", for " + coverage.AgeText(t.AgeMS)
	}
	add(severityStyle(t.Severity), "", "  ", title)
	add("", "  ", "  ", t.Text)
	for _, s := range t.Steps {
		if s.Line() == "" {
			add("", "  - ", "    ", s.Text)
			continue
		}
		if s.Host != "" {
			s.Text += " (on the host of " + s.Host + ")"
		}
		add("", "  - ", "    ", s.Text+":")
		add(headStyle, "      ", "      ", s.Line())
	}
	for _, e := range t.Effects {
		add(severityStyle(e.Severity), "    also: ", "          ", e.Title)
	}
	return out
}

func severityStyle(s alarm.Severity) string {
	switch s {
	case alarm.Warning:
		return oddStyle
	case alarm.Notice:
		return headStyle
	}
	return badStyle
}

// wrap breaks a text between words. With columns of zero or less it returns one line.
func wrap(text string, columns int) []string {
	if columns <= 0 {
		return []string{text}
	}
	var out []string
	now := ""
	for word := range strings.FieldsSeq(text) {
		if now != "" && utf8.RuneCountInString(now)+1+utf8.RuneCountInString(word) > columns {
			out, now = append(out, now), ""
		}
		now = strings.TrimSpace(now + " " + word)
	}
	return append(out, now)
}
