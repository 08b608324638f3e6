package alarm

import (
	"strings"
	"unicode"
)

// foreignAlarm returns the alarm of a finding that has only a kind and a text, because the table
// lacks its cause. A process may have a newer table than its observer.
func foreignAlarm(p Process, a Finding) Alarm {
	a.Text = clip(a.Text)
	t := Alarm{Kind: a.Kind, Where: []string{p.Path()}, Role: p.Role, Region: p.Region, Text: a.Text, What: a.Text, Steps: []Step{}, Commands: []string{}}
	t.Severity = t.row().Severity
	t.Title = t.title()
	t.ID = p.id(string(a.Kind) + ":" + WithoutDigits(a.Text))
	return t
}

// WithoutDigits returns what stays the same in a text while the numbers in it change.
func WithoutDigits(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsDigit(r) {
			return -1
		}
		return r
	}, text)
}
