package coverage

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// MarshalText returns the state's name.
func (s State) MarshalText() ([]byte, error) {
	if s < Live || int(s) >= len(names) {
		return nil, fmt.Errorf("coverage state %d has no name", uint8(s))
	}
	return []byte(names[s]), nil
}

// String formats p as "region: state", with the state's age or time in brackets: "iad:
// stale(12s)", "ams: pruned(2026-01-02T15:04:05.000Z)".
func (p Part) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %v", p.Region, p.State)
	switch p.State {
	case Stale, PrunedStale:
		if p.Age < 0 {
			b.WriteString("(never)")
		} else {
			fmt.Fprintf(&b, "(%v)", p.Age.Round(time.Millisecond))
		}
	case Pruned:
		fmt.Fprintf(&b, "(%s)", p.AsOf.UTC().Format(timeFormat))
	}
	if p.Withheld > 0 {
		fmt.Fprintf(&b, ", %d withheld", p.Withheld)
	}
	if p.Detail != "" {
		fmt.Fprintf(&b, ", %s", p.Detail)
	}
	return b.String()
}

const timeFormat = "2006-01-02T15:04:05.000Z07:00"

// ByRegion marshals to the JSON object {"REGION": {"state": …}}, sorted by region. It has one
// part for each region.
type ByRegion []Part

// MarshalJSON implements json.Marshaler.
func (c ByRegion) MarshalJSON() ([]byte, error) {
	entries := Entries{}
	for _, p := range c {
		if _, err := p.State.MarshalText(); err != nil {
			return nil, fmt.Errorf("coverage of %s: %w", p.Region, err)
		}
		entries[string(p.Region)] = EntryOf(p.Proto())
	}
	return json.Marshal(entries)
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *ByRegion) UnmarshalJSON(data []byte) error {
	var entries Entries
	if err := json.Unmarshal(data, &entries); err != nil {
		return fmt.Errorf("coverage: %w", err)
	}
	out := make(ByRegion, 0, len(entries))
	for _, region := range slices.Sorted(maps.Keys(entries)) {
		p, err := entries[region].part(fleet.Region(region))
		if err != nil {
			return fmt.Errorf("coverage: %w", err)
		}
		out = append(out, p)
	}
	*c = out
	return nil
}

func (e Entry) part(region fleet.Region) (Part, error) {
	state, err := ParseState(e.State)
	p := Part{Region: region, State: state, Withheld: e.Withheld, Detail: e.Detail}
	if state == Stale || state == PrunedStale {
		p.Age = AgeFromMS(e.AgeMS)
	}
	if e.AsOfMS != 0 {
		p.AsOf = time.UnixMilli(e.AsOfMS).UTC()
	}
	return p, err
}

// ageMS converts an age to milliseconds. Never, a negative age, becomes -1.
func ageMS(d time.Duration) int64 {
	if d < 0 {
		return -1
	}
	return d.Milliseconds()
}

// AgeFromMS converts a received age in milliseconds. Negative ages mean never. Ages that a
// Duration cannot hold become the longest one that it can.
func AgeFromMS(ms int64) time.Duration {
	const limit = int64(1<<63-1) / int64(time.Millisecond)
	if ms < 0 {
		return -1
	}
	return time.Duration(min(ms, limit)) * time.Millisecond
}
