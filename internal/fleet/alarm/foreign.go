package alarm

import (
	"slices"
	"strings"
	"unicode"
)

// foreignAlarm returns the alarm of a finding that has only a kind and a text, because it comes
// from another release. This is the only place that reads English.
func foreignAlarm(p Process, a Finding) Alarm {
	a.Text = clip(a.Text)
	t := Alarm{Kind: a.Kind, Where: []string{p.Path()}, Role: p.Role, Region: p.Region, Text: a.Text, What: a.Text, Steps: []Step{}, Commands: []string{}}
	t.Severity = t.row().Severity
	t.Title = t.title()
	t.ID = p.id(string(a.Kind) + ":" + WithoutDigits(a.Text))
	if p.Role != RoleEdge { // any client can report, so its text is never offered as a command
		t.Commands = append(t.Commands, Commands(a.Text)...)
	}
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

// harmlessCommands destroy nothing. They run as printed, on the host that the text names or
// with FIREBREAK_ROUTER set.
var harmlessCommands = []string{
	"status", "explain", "where", "events", "machine get", "machine list", "region add", "region list", "schema status", "withheld list", "canary list", "canary deny", "tls renew --help",
}

// Commands returns the harmless commands in a text, ready to run.
func Commands(text string) (out []string) {
	for {
		_, rest, found := strings.Cut(text, "firebreak ")
		if !found {
			return out
		}
		text = rest
		one := arguments(rest)
		isHarmless := func(verb string) bool { return one == verb || strings.HasPrefix(one, verb+" ") }
		if slices.ContainsFunc(harmlessCommands, isHarmless) && !slices.Contains(out, "firebreak "+one) {
			out = append(out, "firebreak "+one)
		}
	}
}

// arguments returns the command at the start of text, without the rest of the sentence.
// Arguments with spaces are in quotes.
func arguments(text string) string {
	var words []string
	for text != "" {
		word, rest, _ := strings.Cut(text, " ")
		if strings.HasPrefix(word, "'") {
			if end := strings.Index(text[1:], "'"); end >= 0 {
				word, rest = text[:end+2], strings.TrimPrefix(text[end+2:], " ")
			}
		}
		if slices.Contains([]string{"says", "has", "and", "or", "names", "shows"}, word) || strings.HasPrefix(word, "(") {
			break
		}
		bare := strings.TrimRight(word, ".,;:)")
		if !strings.HasPrefix(word, "'") {
			bare = strings.TrimSuffix(bare, "'") // the whole command stands in quotes
		}
		if words = append(words, bare); bare != word {
			break
		}
		text = rest
	}
	return strings.Join(words, " ")
}
