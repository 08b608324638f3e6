package cli

import (
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
)

// printAttention prints the problems below an answer, if there are any.
func printAttention(p *printer, found []alarm.Alarm) error {
	if len(found) == 0 {
		return nil
	}
	fmt.Fprintln(p.out, "\nNEEDS ATTENTION")
	return printProblems(p, alarm.Problems(found, nil))
}

// maxEffectsShown limits the effects that are printed below one alarm.
const maxEffectsShown = 8

// printProblems prints each entry as a paragraph. Every command ends its line, so that it can be copied.
func printProblems(p *printer, all []alarm.Entry) error {
	var lines []string
	for i, t := range all {
		if i > 0 {
			lines = append(lines, "")
		}
		lines = append(lines, alarmText(t, "")...)
		for _, effect := range t.Effects[:min(len(t.Effects), maxEffectsShown)] {
			if effect.Kind == t.Kind { // a part of it, with a remedy of its own
				lines = append(lines, "  another alarm of this kind:")
				lines = append(lines, alarmText(alarm.Entry{Alarm: effect, Level: effect.Severity.Word()}, "  ")...)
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
	pointToManual(p.out, lines...)
	return nil
}

// alarmText returns the title, text and steps of an alarm.
func alarmText(t alarm.Entry, indent string) []string {
	notes := string(t.Level)
	if t.AgeMS >= 1000 {
		notes += ", for " + coverage.AgeText(t.AgeMS)
	}
	if t.Stale {
		notes += ", as last reported"
	}
	out := []string{indent + t.Title + " (" + notes + ")", indent + "  " + t.Text}
	for _, s := range t.Steps {
		if s.Host != "" && len(s.Command) > 0 {
			s.Text += " (on the host of " + s.Host + ")"
		}
		out = append(out, indent+"  "+s.String())
	}
	return out
}

const alarmJSON = `
An alarm:
id | stays the same while the alarm lasts, even if it gets worse
kind, cause | see docs/reference/alarms.md. The values of 'kind' are stable; 'cause' is empty if the router does not know it
severity | critical: traffic or data is affected. warning, printed as major: the next failure will do more damage. notice, printed as minor: it can wait
where | the places that have the alarm: "region NAME", REGION/NODE, or the name of another process
role, region | role and region of the first entry in 'where'
since_unix_ms, age_ms | when the alarm began or was first seen, and how long ago
stale | true if the process no longer answers, and the alarm is from its last answer
title, text, args | the heading, the description of the problem, and the values that were filled into them
steps | how to fix it:
  text |
  command | the command as a list of arguments. Run it where 'host' says, or else with $FIREBREAK_ROUTER set. It never has a flag that skips a safety check
  host | the process on whose host to run the command
  destroys | true if the step cannot be undone
effects | the alarms that this one causes, at most 50
follows | in an entry of 'effects': the id of the alarm that causes it
what | the alarm's 'text' and 'steps' as one paragraph
commands | the commands that destroy nothing, as shell lines
danger | the end of the paragraph in 'what': the steps that cannot be undone
`
