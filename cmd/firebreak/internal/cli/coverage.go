package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// warnUncovered prints a note for each region whose data is missing or old, and
// for withheld records.
func (p *printer) warnUncovered(cs coverage.Entries) {
	for _, r := range slices.Sorted(maps.Keys(cs)) {
		c := cs[r]
		if c.Covered() {
			if c.Withheld > 0 {
				p.note("region %s: %d records are withheld (received but not applied)", r, c.Withheld)
			}
			continue
		}
		text := fmt.Sprintf("region %s: %s", r, c.State)
		if c.AgeMS > 0 {
			text += fmt.Sprintf(", %v old", time.Duration(c.AgeMS)*time.Millisecond)
		}
		if c.Detail != "" {
			text += ": " + c.Detail
		}
		p.note("%s", text)
	}
}

// warnSilent prints a note for each region that does not answer. It returns an error with the
// exit code for a partial answer, or nil if there are none.
func (p *printer) warnSilent(all []coverage.Silent) error {
	var names []string
	for _, r := range all {
		names = append(names, r.Region)
		since := coverage.SinceText(time.Now(), r.AgeMS)
		p.note("region %s has not answered%s: its data is missing from this result", r.Region, since)
	}
	if len(names) == 0 {
		return nil
	}
	return exit.With(exit.Partial, fmt.Errorf("the result is partial: region %s does not answer", strings.Join(names, ", ")))
}
