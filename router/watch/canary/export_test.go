package canary

import (
	"fmt"
	"strings"
)

var stateNames = map[trialState]string{trying: "trying", restored: "restored", overdue: "overdue", alarmed: "alarmed"}

// State describes each topic that has a trial, or rows that have not passed.
func (c *Core) State() string {
	var topics []string
	for _, t := range c.active {
		if !t.isQuiet() {
			topics = append(topics, fmt.Sprintf("%s: %s", t.App, t.describe()))
		}
	}
	if len(topics) == 0 {
		return "quiet"
	}
	return strings.Join(topics, " | ")
}

func (t *topic) describe() string {
	parts := []string{"no trial"}
	if tr := t.trial; tr != nil {
		parts[0] = fmt.Sprint(stateNames[tr.state], " ", tr.names)
		if tr.hurt {
			parts = append(parts, "hurt")
		}
	}
	if rows := t.newest(); len(rows) > 0 {
		parts = append(parts, "untried "+Names(rows...))
	}
	if rows := t.soakingRows(); len(rows) > 0 {
		parts = append(parts, "soaking "+Names(rows...))
	}
	for _, h := range t.denials() {
		parts = append(parts, "denied "+string(h.ID))
	}
	return strings.Join(parts, ", ")
}

// Names returns the machine and the version of each change, such as "m1@3".
func Names(changes ...Change) string {
	var names []string
	for _, ch := range changes {
		names = append(names, fmt.Sprint(ch.ID, "@", ch.Version))
	}
	return strings.Join(names, " ")
}

// SkipRest lets the next review begin at once, however long the last one took.
func (c *Core) SkipRest() { c.restUntil = 0 }

// ForceReview makes the next Advance review everything.
func (c *Core) ForceReview() { c.reviewSoon() }
