package history

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
)

// Retention is how long the history keeps anything.
const Retention = 7 * 24 * time.Hour

// record is one update of the state, and one line of the file. Its parts apply together or not
// at all. Nothing modifies a record after it was applied.
type record struct {
	Header   *header        `json:"header,omitempty"`
	Change   *Change        `json:"change,omitempty"`
	Spill    *Change        `json:"spill,omitempty"`   // never written; a stored line may have its Change under this key
	PerApp   *Change        `json:"per_app,omitempty"` // likewise
	Point    *Point         `json:"point,omitempty"`
	Requests *requestSample `json:"requests,omitempty"`
	Opened   *openAlarm     `json:"opened,omitempty"`
	Closed   string         `json:"closed,omitempty"` // ID of an alarm
	Cursor   *cursor        `json:"cursor,omitempty"`
	AliveMS  int64          `json:"alive_unix_ms,omitempty"` // the router ran at this time
	Number   uint64         `json:"number,omitempty"`        // of the last change, which may have expired
}

// header is the part of the state that does not follow from the records that are kept.
type header struct {
	BeganMS   int64           `json:"began_unix_ms"`             // the router's first start
	DroppedMS map[class]int64 `json:"dropped_unix_ms,omitempty"` // time of the newest change that a budget pushed out
}

// state is the history in memory. Not safe for concurrent use.
type state struct {
	header
	Number  uint64 // of the last change
	AliveMS int64  // the router's last sign of life

	pools   map[class]*pool
	points  []Point               // the oldest first
	samples []requestSample       // the oldest first
	sampled int                   // counts in all samples
	open    map[string]*openAlarm // by ID
	cursors cursors
	actions []*Change // the last maxRecentActions actions, the oldest first

	openForApps map[string]*Change // the beginnings of the alarms and waits of apps that have not ended, by appKey
}

func newState() *state {
	s := &state{header: header{DroppedMS: map[class]int64{}}, pools: map[class]*pool{}, open: map[string]*openAlarm{}, cursors: cursors{}}
	s.openForApps = map[string]*Change{}
	for c, budget := range budgets {
		s.pools[c] = &pool{budget: budget, shares: map[string]*share{}}
	}
	return s
}

// apply updates the state. size is the length of the record's line.
func (s *state) apply(r record, size int) {
	if r.Header != nil {
		s.BeganMS = r.Header.BeganMS
		maps.Copy(s.DroppedMS, r.Header.DroppedMS)
	}
	if r.Change != nil {
		s.addChange(r.Change, size)
	}
	if r.Point != nil {
		s.addPoint(*r.Point)
	}
	if r.Requests != nil {
		s.addSample(*r.Requests)
	}
	if r.Opened != nil {
		s.open[r.Opened.ID] = r.Opened
	}
	if r.Closed != "" {
		delete(s.open, r.Closed)
	}
	if r.Cursor != nil {
		s.cursors.set(*r.Cursor)
	}
	if r.AliveMS != 0 {
		s.AliveMS = r.AliveMS
	}
	s.Number = max(s.Number, r.Number)
}

func (s *state) addChange(c *Change, size int) {
	s.Number, s.AliveMS = c.Number, max(s.AliveMS, c.AtMS)
	class := c.class()
	if dropped := s.pools[class].add(c, size); dropped > s.DroppedMS[class] {
		s.DroppedMS[class] = dropped
	}
	if class == perApp && c.Good {
		delete(s.openForApps, c.appKey())
	} else if class == perApp {
		s.openForApps[c.appKey()] = c
	}
	if c.What == "action" {
		s.actions = append(s.actions[max(0, len(s.actions)+1-maxRecentActions):], c)
	}
}

// expire removes what is older than Retention.
func (s *state) expire(nowMS int64) {
	limit := nowMS - timescale.Of(Retention).Milliseconds()
	for _, p := range s.pools {
		p.expire(limit)
	}
	for len(s.points) > 0 && s.points[0].AtMS < limit {
		s.points = s.points[1:]
	}
	for len(s.samples) > 0 && s.samples[0].AtMS < limit {
		s.dropOldestSample()
	}
	s.cursors.expire(limit)
}

// keptFrom returns the earliest time of which the router knows.
func (s *state) keptFrom(nowMS int64) int64 { return max(s.BeganMS, nowMS-Retention.Milliseconds()) }

// records returns the fewest records that result in this state. They stay valid when it changes.
func (s *state) records() []record {
	var changes []record
	for _, p := range s.pools {
		for _, sh := range p.shares {
			for _, e := range sh.entries {
				changes = append(changes, record{Change: e.Change})
			}
		}
	}
	slices.SortFunc(changes, func(a, b record) int { return cmp.Compare(a.Change.Number, b.Change.Number) })
	out := append([]record{{Header: &header{s.BeganMS, maps.Clone(s.DroppedMS)}}}, changes...)
	for _, p := range s.points {
		out = append(out, record{Point: &p})
	}
	for _, sample := range s.samples {
		out = append(out, record{Requests: &sample})
	}
	for _, t := range s.open {
		out = append(out, record{Opened: t})
	}
	for _, c := range s.cursors.all() {
		out = append(out, record{Cursor: &c})
	}
	return append(out, record{AliveMS: s.AliveMS, Number: s.Number})
}
