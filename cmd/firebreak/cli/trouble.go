package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
)

// printAttention prints the problems below an answer, if there are any.
func printAttention(p *printer, found []trouble.Trouble) error {
	if len(found) == 0 {
		return nil
	}
	fmt.Fprintln(p.out)
	return printTroubles(p, found)
}

// maxEffectsShown limits the effects that are printed below one trouble.
const maxEffectsShown = 8

// printTroubles prints each trouble as a paragraph. Every command ends its line, so that it can be copied.
func printTroubles(p *printer, found []trouble.Trouble) error {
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
		if _, err := fmt.Fprintln(p.out, printable.Text(line)); err != nil {
			return err
		}
	}
	return nil
}

// troubleText returns the title, text and steps of a trouble. That of an older router has only a text.
func troubleText(t trouble.Trouble, indent string) []string {
	notes := string(t.Severity)
	if t.AgeMS >= 1000 {
		notes += ", for " + coverage.AgeText(t.AgeMS)
	}
	if t.Stale {
		notes += ", as it last said"
	}
	head := cmp.Or(t.Title, trouble.Abbreviate(t.Where))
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
