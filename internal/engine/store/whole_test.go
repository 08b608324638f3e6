package store_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// collect has n take an answer as a runner does, and calls between after every page.
func (n *node) collect(from *node, limit int, between func()) {
	n.s.Helper()
	into := store.Collector{Into: n.Receive(store.Sync), Limit: limit}
	pages := from.pages(store.Question{Have: n.Received()})
	for i, p := range pages {
		if err := into.Add(n.s.Context(), p, i == len(pages)-1); err != nil {
			n.s.Fatal(err)
		}
		between()
	}
}

// Wherever an answer pauses or breaks off, the asker shows a state that the writer had.
func whole(s *suite) {
	set := func(tx store.Tx, val int, ids ...string) (err error) {
		for _, id := range ids {
			err = errors.Join(err, tx.Put("notes", row(id, val)))
		}
		return err
	}
	drop := func(tx store.Tx) error { return errors.Join(tx.Delete("notes", record.Of("a")), set(tx, 1, "c")) }
	for name, c := range map[string]struct {
		writes []func(store.Tx) error
		forget bool
	}{
		"shared rows": {writes: []func(store.Tx) error{func(tx store.Tx) error { return set(tx, 1, "a", "b", "c") }}},
		"owned and shared rows": {writes: []func(store.Tx) error{
			func(tx store.Tx) error { return errors.Join(set(tx, 1, "a"), tx.Put("things", row("w", "x", 1))) },
		}},
		"a row that was overwritten": {writes: []func(store.Tx) error{
			func(tx store.Tx) error { return set(tx, 1, "a", "c") }, func(tx store.Tx) error { return set(tx, 2, "b", "c") },
		}},
		"a tombstone":                  {writes: []func(store.Tx) error{drop}},
		"a tombstone that was dropped": {writes: []func(store.Tx) error{drop}, forget: true},
	} {
		for _, way := range []string{"from the log", "as rows", "as rows, beside pushes"} {
			start := func(n record.Node) *node {
				return s.start(config{node: n, tables: all(), disk: fmt.Sprint(s.dir, "/", n, name, way)})
			}
			writer, asker := start("w"), start("r")
			writer.update(func(tx store.Tx) error { return set(tx, 0, "a", "b") })
			asker.sync(writer)
			states, pushes := [][]string{writer.rows()}, []record.Changeset{}
			for _, fn := range c.writes {
				pushes = append(pushes, writer.update(fn))
				states = append(states, writer.rows())
			}
			if c.forget {
				writer.forgetAll()
			}
			donor := writer
			if way != "from the log" {
				donor = start("d").copy(writer)
			}
			check := func() {
				if got := asker.rows(); !slices.ContainsFunc(states, func(was []string) bool { return slices.Equal(was, got) }) {
					s.Errorf("%s %s: it shows %q, which is none of %q", name, way, got, states)
				}
			}
			asker.collect(donor, store.MaxWhole, func() {
				if check(); strings.HasSuffix(way, "pushes") && len(pushes) > 0 {
					if _, err := asker.Push(s.Context(), pushes[:1]); err != nil {
						s.Fatal(err)
					}
					pushes = pushes[1:]
					check()
				}
			})
			asker.shows(states[len(states)-1]...)
		}
	}
}

func overTheLimit(s *suite) {
	a, b := s.node("a"), s.node("b")
	for i := range 10 {
		a.put("notes", fmt.Sprint(i), i)
	}
	var counts []int
	b.collect(s.node("d").copy(a), 300, func() { counts = append(counts, len(b.rows())) })
	if counts = slices.Compact(counts); !slices.Equal(counts, []int{0, 2, 4, 6, 7, 8, 9, 10}) {
		s.Errorf("it showed %v rows, want two for each page until none is kept", counts)
	}
}
