package contain

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
)

// stream names a place at which records are taken.
type stream string

const (
	atNodes     stream = "nodes"     // frames, reports, answers of global nodes, and the store's state after each event
	atGlobal    stream = "global"    // verdicts, frames, and the store's state after each event
	atDirectory stream = "directory" // entries and confirmations that reach the router
	atGateways  stream = "gateways"  // requests and questions of routers
	atRouters   stream = "routers"   // messages of gateways
	atWatches   stream = "watches"   // messages that reach proxies
	atCatalogs  stream = "catalogs"  // the endpoints of an app, whenever they change
	atQueries   stream = "queries"   // rows and coverage that reach a client
	atHomes     stream = "homes"     // the pools of proxies whose home is the observed region
)

// streams lists those of log.outside.
var streams = []stream{atNodes, atGlobal, atDirectory, atGateways, atRouters, atWatches, atCatalogs, atQueries, atHomes}

// record is one thing that happened outside the faulted region.
type record struct {
	at        time.Duration
	stream    stream
	who, what string
	data      string
	message   proto.Message // that data encodes, to print it; may be nil
}

func (r record) equal(o record) bool {
	r.message, o.message = nil, nil
	return r == o
}

func (r record) String() string {
	text := r.data
	if r.message != nil {
		text = fmt.Sprint(r.message)
	} else if !utf8.ValidString(text) || strings.ContainsFunc(text, func(c rune) bool { return c < ' ' }) {
		text = fmt.Sprintf("%x", text)
	}
	return fmt.Sprintf("%v [%s] %s %s: %.600s", r.at, r.stream, r.who, r.what, text)
}

// log is what one run has recorded and measured.
type log struct {
	now      func() time.Duration
	outside  []record                  // must be equal in both runs
	inside   kernel.Trace              // of the nodes of the faulted region; must differ
	touches  map[stream]map[string]int // records outside that are about the faulted region, counted by content
	measures map[measure]int
	homes    homeLog
}

func newLog(now func() time.Duration) *log {
	return &log{now: now, touches: map[stream]map[string]int{}, measures: map[measure]int{}}
}

// listen takes the notes of the stage. Their subject is a node and its shard, which is a region.
func (l *log) listen(what, subject string, b []byte) {
	who, shard, _ := strings.Cut(subject, "/")
	switch {
	case subject == "script":
	case strings.HasPrefix(who, string(faulted)+"-"):
		l.inside.Note(l.now(), subject+what, b)
	case strings.HasPrefix(who, "global"):
		l.note(atGlobal, fleet.Region(shard), who, what, string(b))
	case strings.HasPrefix(who, "router"):
		l.note(atDirectory, fleet.Region(shard), who, what, string(b))
	default:
		l.note(atNodes, observed, who, what, string(b))
	}
}

// note adds a record, unless it is about the faulted region.
func (l *log) note(s stream, about fleet.Region, who, what, data string) {
	if about != faulted {
		l.outside = append(l.outside, record{at: l.now(), stream: s, who: who, what: what, data: data})
	}
}

// noteMessage is note for a message, which must not be modified afterwards.
func (l *log) noteMessage(s stream, about fleet.Region, who, what string, m proto.Message) {
	if about != faulted {
		l.outside = append(l.outside, record{l.now(), s, who, what, encode(m), m})
	}
}

func encode(m proto.Message) string {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		panic(err) // only for a mistake in this package
	}
	return string(b)
}

// touch counts a record outside that is about the faulted region. Its content must leave out
// times and sequence numbers, or every record after the event would count as touched.
func (l *log) touch(s stream, content ...any) {
	if l.touches[s] == nil {
		l.touches[s] = map[string]int{}
	}
	l.touches[s][fmt.Sprintln(content...)]++
}

// touched returns how many records of a stream are new or missing because of the event,
// whichever is more.
func touched(with, without map[string]int) int {
	added, missing := 0, 0
	for content, n := range with {
		added += max(0, n-without[content])
	}
	for content, n := range without {
		missing += max(0, n-with[content])
	}
	return max(added, missing)
}

// differing returns the indexes at which two lists of records differ.
func differing(a, b []record) (out []int) {
	for i := range max(len(a), len(b)) {
		if i >= min(len(a), len(b)) || !a[i].equal(b[i]) {
			out = append(out, i)
		}
	}
	return out
}

// firstDifference prints the first record that differs, as each run has it.
func firstDifference(with, without []record) string {
	i := differing(with, without)[0]
	text := func(all []record) string {
		if i >= len(all) {
			return "no more records"
		}
		return all[i].String()
	}
	return sideBySide(text(with), text(without))
}

func sideBySide(with, without string) string {
	return fmt.Sprintf("  with the event:    %s\n  without the event: %s", with, without)
}
