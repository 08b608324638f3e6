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
// directions can run at once. The undo file gets each row before it is deleted, or a sweep replaces it.
// docs/adr/0026-a-follower-replaces-only-agreed-rows.md has the reasons.
//
// Tables are followed independently, and transactions are not kept together. Memory
// grows with the number of keys, not with the size of rows.
//
// # Guards
//
//   - Another client writes between the follower's read and its write: the write has the values
//     that were read as its condition.
//   - The follower crashes between a write and its agreement: on the node, both are one
//     transaction. A write to Corrosion is first announced on the node, and --from leaves the row
//     alone until the outcome is recorded.
//   - Another follower acts in between: a follower reads the agreement before the rows, and
//     replaces only the agreement that it read.
//   - The agent is behind the agreed rows: the node remembers the agent's crsql_db_versions, and
//     followers wait for an agent that has less. --allow-shrink accepts that agent. It may have
//     lost writes of the node, so the agreements of a table that is copied back are forgotten.
//   - The node is behind the agreed rows: the agreements are in its own database, so they are
//     restored or lost together with its rows.
//   - A table is recreated empty: a sweep deletes nothing while the source is empty, or is missing
//     more than ten rows and a tenth, unless --allow-shrink is given. Deletes that the stream
//     announces always pass.
//   - A column is added: the hash leaves out default values.
//   - A stream reports nothing although sweeps find changes: it is replaced.
//   - The target refuses a row: the row is named, counted and retried by later sweeps.
//
// # Filters and schema
//
// If a row stops matching the filter in Corrosion, --from deletes it from the node. If --to has
// run there with another filter, the node keeps the row with its new values instead. If a row
// stops matching on the node, --to copies that change, and then deletes it from the node if
// --from has the same filter. --to never changes a row that does not match its filter in Corrosion.
//
// --from adds Corrosion's new tables, columns and indexes to the region within 5 s, one at a time,
// and never drops any. --to does not change Corrosion's schema.
//
// # Limits
//
//   - A change that is undone before a follower sees it does not count.
//   - Without an agreement, a delete on one side looks like an insert on the other, and the
//     insert wins.
//   - A follower cannot see a write that has not reached its agent or its node. If it writes the
//     same row, each system resolves the conflict by its own rule.
//   - If a follower crashes right after it has written a moved row to Corrosion, and the new region changes
//     the row before the restart, the node keeps its copy. A comparison lists it.
//   - After a column is dropped, a row that changes before the next sweep is kept.
//   - If a node has followed tables without any stored agreements, the next --from treats its rows as
//     agreed, once. The follower that wrote them would have replaced them too.
//   - With an agent that has no crsql_db_versions, the follower cannot detect that it is behind.
//     Without /v1/updates, some tables are copied only by sweeps.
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
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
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
	UndoFile    string        // gets the rows that are deleted, or that sweeps replace; empty prevents both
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
			err = errors.New("the table already has a filter: combine the two with AND")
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
