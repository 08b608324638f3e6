package coverage

import (
	"time"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// Entry is one region's part in an answer, as users read it in JSON. Unlike a Part, it can
// have the state "unknown", and an age in any state.
type Entry struct {
	State    string `json:"state"`         // the name of a State, or "unknown"
	AgeMS    int64  `json:"age_ms"`        // negative: the region never answered
	AsOfMS   int64  `json:"as_of_unix_ms"` // zero: unknown
	Withheld uint64 `json:"withheld"`
	Detail   string `json:"detail,omitempty"`
}

// Entries maps the name of each region to its entry.
type Entries map[string]Entry

// EntryOf converts a received message. A state that this version does not know becomes
// "unknown".
func EntryOf(c *clusterv1.Coverage) Entry {
	e := Entry{
		State: "unknown", AgeMS: c.GetAgeMs(), AsOfMS: c.GetAsOfUnixMs(),
		Withheld: c.GetWithheld(), Detail: c.GetDetail(),
	}
	if s := int(c.GetState()); s >= int(Live) && s < len(names) {
		e.State = names[s]
	}
	return e
}

// EntriesOf converts received messages. The result is never nil.
func EntriesOf(list []*clusterv1.Coverage) Entries {
	out := Entries{}
	for _, c := range list {
		out[c.GetRegion()] = EntryOf(c)
	}
	return out
}

// Covered reports whether the answer includes the region's current data.
func (e Entry) Covered() bool {
	state, err := ParseState(e.State)
	return err == nil && state.Covered()
}

// Silent is a region whose gateways do not answer.
type Silent struct {
	Region string `json:"region"`
	AgeMS  int64  `json:"age_ms"` // since the region last answered; zero if unknown
}

// AgeText formats an age in milliseconds for people: 250ms, 4s, 12m30s, 3h0m0s.
func AgeText(ms int64) string {
	d := time.Duration(max(0, ms)) * time.Millisecond
	if d < time.Second {
		return d.String()
	}
	return d.Round(time.Second).String()
}

// SinceText returns " since 15:04:05Z" for a region that last answered ageMS before now, or
// "" if the age is unknown.
func SinceText(now time.Time, ageMS int64) string {
	if ageMS <= 0 {
		return ""
	}
	return " since " + now.Add(-time.Duration(ageMS)*time.Millisecond).UTC().Format("15:04:05Z")
}
