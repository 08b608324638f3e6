package cli

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
)

// lostTable describes how a reseed would change one table.
type lostTable struct {
	Table string   `json:"table"`
	Lost  uint64   `json:"lost"`
	Back  uint64   `json:"back"`
	Keys  []string `json:"keys"` // examples of lost rows
}

// plan prints what a reseed would do, and the command that does it.
func (r *reseed) plan(ctx context.Context) error {
	var bits [8]byte
	_, _ = rand.Read(bits[:]) // never fails
	next := presence.Generation{Number: r.current.Number + 1, Bits: binary.BigEndian.Uint64(bits[:])}
	for _, n := range r.nodes {
		next.Number = max(next.Number, n.generation.Number+1)
	}
	out := struct {
		Region     string      `json:"region"`
		Generation string      `json:"generation"` // for the next command
		Nodes      []string    `json:"nodes"`
		Away       []string    `json:"away"`
		Moment     string      `json:"moment,omitempty"`
		Rows       uint64      `json:"rows"`
		Bytes      uint64      `json:"bytes"`
		Changes    []lostTable `json:"changes"`
	}{r.region, next.String(), slices.Sorted(maps.Keys(r.nodes)), append([]string{}, slices.Sorted(maps.Keys(r.missing))...), "", 0, 0, []lostTable{}}
	var again, what string
	if r.undo != "" {
		back, err := r.undoTarget(r.sorted(), false)
		if err != nil {
			return err
		}
		again = fmt.Sprintf("firebreak region reseed %s --undo=%v --generation %s", r.region, back, out.Generation)
		what = fmt.Sprintf("what they had in generation %v; rows that were written since then are put aside", back)
	} else {
		_, p, _, err := r.restoreFirst(ctx, r.sorted())
		if err != nil {
			return err
		}
		out.Moment, out.Rows, out.Bytes = time.UnixMilli(p.GetMomentUnixMs()).UTC().Format("2006-01-02T15:04:05.000Z"), p.GetRows(), p.GetBytes()
		for _, x := range p.GetChanges() {
			out.Changes = append(out.Changes, lostTable{x.GetTable(), x.GetLost(), x.GetBack(), append([]string{}, x.GetKeys()...)})
		}
		again = fmt.Sprintf("firebreak region reseed %s --from '%s' --of %s --at %s --generation %s", r.region, r.from, r.of, out.Moment, out.Generation)
		what = fmt.Sprintf("the copy of %s of %s (nodes that cannot read it fill from the others): %d rows, %d MB each", r.of, out.Moment, out.Rows, out.Bytes>>20)
	}
	if r.e.format != formatTable {
		return r.e.json(out)
	}
	fmt.Fprintf(r.e.out, "region %s: %d nodes would go on from %s.\nMachines come back from their workers.", r.region, len(out.Nodes), what)
	if r.undo == "" && len(out.Changes) == 0 {
		fmt.Fprint(r.e.out, " Users' tables stay as they are.")
	}
	fmt.Fprintln(r.e.out)
	var rows [][]string
	for _, x := range out.Changes {
		rows = append(rows, []string{x.Table, strconv.FormatUint(x.Lost, 10), strconv.FormatUint(x.Back, 10), strings.Join(x.Keys, "; ")})
	}
	if len(rows) > 0 {
		if err := r.e.table([]string{"TABLE", "ROWS LOST", "ROWS BACK", "KEYS OF SOME LOST ROWS"}, rows); err != nil {
			return err
		}
	}
	if len(out.Away) > 0 {
		fmt.Fprintf(r.e.out, "Nodes that do not answer, and would need an empty disk: %s\n", strings.Join(out.Away, ", "))
	}
	fmt.Fprintf(r.e.out, "Nothing has changed. To do it:\n  %s\n", again)
	return nil
}
