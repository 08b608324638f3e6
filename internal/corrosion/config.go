// Package corrosion copies tables between a region node and a Corrosion agent, in either
// direction, and compares the two.
//
// One side is the source and the other the target. A follower never applies the
// values of a change event. An event only marks a key, and the follower then reads that
// row on both sides. So late, repeated and reordered events are harmless. A sweep reads a
// whole table on both sides, and finds the keys that a stream has missed.
//
// The node remembers a hash of each row as both sides last agreed on it. A follower
// replaces a row of the target only while it is that agreed row, with a conditional write.
// It keeps and names any other row. Followers at one node share the agreements, so both
// directions can run at once. A sweep saves each row to the undo file before it replaces it.
// docs/adr/0026-a-follower-replaces-only-agreed-rows.md has the reasons.
//
// Tables are followed independently, and transactions are not kept together. Memory
// grows with the number of keys, not with the size of rows.
package corrosion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
)

// Config says what to follow or compare.
type Config struct {
	Agent  *Agent            // required
	Node   *Node             // required
	Back   bool              // the node is the source; otherwise the agent is
	Tables []Name            // empty means all tables that Corrosion replicates
	Where  map[string]string // filters, as ParseFilters returns them

	Every       time.Duration // pause between two sweeps of a table; zero means 30 s
	AllowShrink bool          // for Once: the sweep may delete any number of rows, and the agent may be behind
	Overwrite   bool          // for Once: the source's row also replaces one that may be newer
	UndoFile    string        // gets the rows that sweeps replace; empty fails such a sweep
	Report      func(Event)   // gets progress, one event at a time; nil discards

	Others []*Agent                                   // a comparison also compares the node with these agents
	Grace  time.Duration                              // a difference of this age is lasting; zero means 5 s
	Now    func() time.Time                           // clock of a comparison; nil means time.Now
	Pause  func(context.Context, time.Duration) error // waits between the reads of a comparison; nil sleeps
}

func (c Config) withDefaults() Config {
	c.Every, c.Grace = cmp.Or(c.Every, 30*time.Second), cmp.Or(c.Grace, 5*time.Second)
	c.Report = oneAtATime(c.Report)
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Pause == nil {
		c.Pause = backoff.Wait
	}
	return c
}

func (c Config) undo() undoFile { return undoFile{path: c.UndoFile, limit: undoBytes} }

// oneAtATime serializes the calls of report, because each table reports from its own goroutines.
func oneAtATime(report func(Event)) func(Event) {
	if report == nil {
		return func(Event) {}
	}
	var mu sync.Mutex
	return func(e Event) {
		mu.Lock()
		defer mu.Unlock()
		report(e)
	}
}

// Event is one line of progress. Scripts rely on its keys.
type Event struct {
	Kind  string `json:"event"` // schema, progress, swept, changes, refused, held, problem, retry or note
	Table string `json:"table,omitempty"`
	Text  string `json:"text"`
	*Counts
}

// String returns the event for people.
func (e Event) String() string {
	if e.Table == "" {
		return e.Text
	}
	return e.Table + ": " + e.Text
}

// Counts says what a follower has done to a table since its previous event with
// counts, and where the table stands.
type Counts struct {
	Rows    int `json:"rows"` // of the source, at the last sweep
	Written int `json:"written"`
	Deleted int `json:"deleted"`
	Refused int `json:"refused"` // rows that the target still refuses
	Held    int `json:"held"`    // rows that the last sweep kept, because they may be newer or the source may have lost them
}

// Name is the name of a table on each side.
type Name struct{ Agent, Node string }

// ParseNames parses the values of --tables: NAME, or NAME=NAME_ON_THE_NODE.
func ParseNames(values []string) ([]Name, error) {
	var out []Name
	for _, v := range values {
		agent, node, renamed := strings.Cut(schema.Lower(v), "=")
		if !renamed {
			node = agent
		}
		n := Name{strings.TrimSpace(agent), strings.TrimSpace(node)}
		if n.Agent == "" || n.Node == "" {
			return nil, fmt.Errorf("--tables %q: want NAME, or NAME=NAME_IN_FIREBREAK", v)
		}
		for _, o := range out {
			if o.Agent == n.Agent || o.Node == n.Node {
				return nil, fmt.Errorf("--tables %q: name each table once", v)
			}
		}
		out = append(out, n)
	}
	return out, nil
}

// ParseFilters parses the values of --where, each "TABLE: CONDITION". The keys of
// the result are Corrosion's names in lower case.
func ParseFilters(values []string) (map[string]string, error) {
	out := map[string]string{}
	for _, v := range values {
		table, condition, _ := strings.Cut(v, ":")
		table = schema.Lower(strings.TrimSpace(table))
		tokens := withoutComments(sqltext.Lex(condition))
		err := checkCondition(tokens)
		if out[table] != "" {
			err = errors.New("the table has a filter already: join both with AND")
		}
		if err != nil {
			return nil, fmt.Errorf("--where %q: %w", v, err)
		}
		out[table] = sqltext.Text(tokens)
	}
	return out, nil
}

// checkCondition makes sure that a condition cannot leave the parentheses in which
// statements put it. Otherwise it could widen a DELETE.
func checkCondition(tokens []sqltext.Token) error {
	depth := 0
	for _, t := range tokens {
		if t.Is("(") {
			depth++
		} else if t.Is(")") {
			depth--
		}
		if depth < 0 || t.Is(";") || t.Kind == sqltext.Parameter {
			depth = -1
			break
		}
	}
	if len(tokens) == 0 || depth != 0 {
		return errors.New(`want a table and one SQL condition, as in "machines: region = 'iad'"`)
	}
	return nil
}
