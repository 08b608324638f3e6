package store_test

import (
	"fmt"
	"maps"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

func looksUp(s *suite) {
	a := s.node("a")
	var keys []record.Value
	want := map[int]int64{}
	for i := range 70 {
		keys = append(keys, row("a", fmt.Sprint(i))...)
		if i%3 != 0 && (i < 10 || i > 50) { // the gap is longer than a batch
			a.put("things", "a", fmt.Sprint(i), i)
			want[i] = int64(i)
		}
	}
	snap, err := a.Snapshot(s.Context())
	if err != nil {
		s.Fatal(err)
	}
	defer snap.Close()
	a.put("things", "a", "0", 1) // too late for the snapshot
	got := map[int]int64{}
	collect := func(i int, r store.Row) error {
		got[i] = r[2].Int
		return snap.Lookup("things", keys[2:4], func(int, store.Row) error { return nil }) // calls may nest
	}
	if err := snap.Lookup("things", keys, collect); err != nil || !maps.Equal(got, want) {
		s.Errorf("got %v, %v, want %v", got, err, want)
	}
	if snap.Lookup("things", keys[:3], collect) == nil || snap.Lookup("unknown", keys, collect) == nil {
		s.Error("half a key or an unknown table was accepted")
	}
}
