package statussurvey

import (
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// Warning is an entry of the JSON key "warnings": a warning, or advice on the settings of some edges or nodes.
type Warning struct {
	Edges []string `json:"edges,omitempty"`
	Nodes []string `json:"nodes,omitempty"` // REGION/NAME
	Text  string   `json:"text"`

	// Advice has none of these.
	Kind    alarm.Kind  `json:"kind,omitempty"`
	Cause   alarm.Cause `json:"cause,omitempty"`
	Region  string      `json:"region,omitempty"`
	Apps    []string    `json:"apps,omitempty"`
	SinceMS int64       `json:"since_unix_ms,omitempty"`
}

// WarningsAndAdvice returns the warnings, and then the advice.
func (s Survey) WarningsAndAdvice() []Warning {
	all := []Warning{}
	for _, t := range s.Warnings {
		w := Warning{Text: t.What, Kind: t.Kind, Cause: t.Cause, Region: t.Region, Apps: t.Apps(), SinceMS: t.SinceMS}
		if t.Role == alarm.RoleEdge {
			w.Edges = t.Where
		}
		all = append(all, w)
	}
	return append(all, s.Advice()...)
}

// StrictErr is like Err, but also fails for a warning.
func (s Survey) StrictErr() error {
	if err := s.Err(); err != nil {
		return err
	}
	if n := len(s.Warnings); n > 0 {
		return exit.With(exit.Partial, fmt.Errorf("needs attention: warnings (%d), which --strict counts", n))
	}
	return nil
}
