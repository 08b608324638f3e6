package corrosion_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// checkOrder fails the test if a side has gone back to a write that it had seen replaced.
func (w *world) checkOrder() {
	for side, rows := range w.sides() {
		for id, h := range rows {
			before, known := w.seen[[2]string{side, id}]
			if known && w.precedes(h.write, before) {
				w.t.Errorf("row %s in %s goes back from write %d to write %d", id, side, before, h.write)
			}
			w.seen[[2]string{side, id}] = h.write
		}
	}
}

// checkCompare fails the test if a comparison says "equal" while an agent has other rows of the region.
// It returns the comparison as JSON.
func (w *world) checkCompare(r *site) string {
	got := r.compare(r.filter(), others(w.late), map[bool]option{false: forward, true: back}[r.moved])
	own := func(at place) map[string]host {
		rows := hostsAt(at)
		maps.DeleteFunc(rows, func(_ string, h host) bool { return h.region != r.name })
		return rows
	}
	if node := own(nodePlace{r.node}); got.err == nil && !(maps.Equal(node, own(w.agent)) && maps.Equal(node, own(w.late))) {
		w.t.Errorf("%s is called equal: the node has %v, the agents %v and %v", r.name, node, own(w.agent), own(w.late))
	}
	return got.text
}

// finish lets everything arrive, and checks each write that no later write has replaced.
func (w *world) finish() {
	w.calm = true
	w.reunite()
	for _, r := range slices.Concat(w.regions[:], w.regions[:]) {
		w.follow(r, 1)
		w.follow(r, 0)
	}
	for _, r := range w.regions { // deletes that only a sweep has seen
		r.once(r.filter(), allowShrink, back)
		r.once(r.filter(), allowShrink)
	}
	w.late.Pull(w.agent)
	listed := w.checkCompare(w.regions[0]) + w.checkCompare(w.regions[1])
	sides := w.sides()
	arrived, named := 0, 0
	for _, n := range w.leaves("") {
		x := w.writes[n]
		alone, want := len(w.leaves(x.id)) == 1, host{x.region, n}
		if x.region == "" {
			want = host{}
		}
		_, back := hostsAt(x.at)[x.id]
		switch {
		case x.region != "" && !slices.ContainsFunc(slices.Collect(maps.Values(sides)), func(rows map[string]host) bool { return rows[x.id] == want }):
			w.t.Errorf("write %d of row %s is lost", n, x.id)
		case x.region == "" && alone && back:
			w.t.Errorf("delete %d of row %s is undone", n, x.id)
		case sides["corrosion"][x.id] == want && (x.region == "" || sides[x.region][x.id] == want):
			arrived++
		case strings.Contains(listed, `["`+x.id+`"]`):
			named++
		case alone && w.remembered(x.id):
			w.t.Errorf("write %d of row %s has not arrived, and no comparison lists it", n, x.id)
		}
	}
	w.t.Logf("%d writes; of the last ones of their rows, %d have arrived and %d are listed", len(w.writes), arrived, named)
	if arrived == 0 {
		w.t.Error("nothing has arrived")
	}
	w.checkOverwrite(sides["corrosion"])
}

// checkOverwrite lets the regions win, and wants each replaced row of Corrosion in an undo file.
func (w *world) checkOverwrite(before map[string]host) {
	saved := ""
	for _, r := range w.regions {
		r.once(r.filter(), back, overwrite, allowShrink)
		text, _ := os.ReadFile(r.undo) // no sweep may have needed it
		saved += string(text)
	}
	after := hostsAt(w.agent)
	for id, h := range before {
		if after[id] != h && !strings.Contains(saved, fmt.Sprintf(`{"id":%q,"region":%q,"seen":%d}`, id, h.region, h.write)) {
			w.t.Errorf("write %d of row %s is replaced, and in no undo file", h.write, id)
		}
	}
}

func (w *world) sides() map[string]map[string]host {
	out := map[string]map[string]host{"corrosion": hostsAt(w.agent)}
	for _, r := range w.regions {
		out[r.name] = hostsAt(nodePlace{r.node})
	}
	return out
}
