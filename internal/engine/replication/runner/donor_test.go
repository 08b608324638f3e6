package runner

import (
	"context"
	"encoding/binary"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// endless is a snapshot whose answers have no end.
type endless struct {
	store.Snapshot
	open *int
}

func (s endless) Answer(store.Question) (store.Answer, error) { return s, nil }
func (endless) Next(int) (store.Page, error)                  { return store.Page{}, nil }
func (s endless) Close() error                                { *s.open--; return nil }

func pageOf(id, number uint64, q store.Question) []byte {
	b := binary.AppendUvarint(binary.AppendUvarint(nil, id), number)
	if number == 0 {
		b = replication.AppendQuestion(b, q)
	}
	return b
}

// A node that starts takes its own rows while it syncs. If one ended the other, it
// would begin without them.
func TestANodeTakesItsOwnRowsWhileItSyncs(t *testing.T) {
	open := 0
	d := donor{open: func(context.Context) (store.Snapshot, error) { open++; return endless{open: &open}, nil }}
	own := store.Question{Node: "b"}
	for number := range uint64(3) {
		for id, q := range map[uint64]store.Question{1: {}, 2: own} {
			if _, err := d.page(t.Context(), "b", pageOf(id, number, q)); err != nil {
				t.Errorf("page %d of answer %d: %v", number, id, err)
			}
		}
	}
	if _, err := d.page(t.Context(), "b", pageOf(3, 0, own)); err != nil || open != 2 {
		t.Errorf("%d snapshots are open, %v", open, err)
	}
	if d.close(); open != 0 {
		t.Errorf("%d snapshots are left", open)
	}
}

func TestOfTwoAnswersThatBeginTogetherOneStays(t *testing.T) {
	open, opened := 0, 0
	var d donor
	d.open = func(ctx context.Context) (store.Snapshot, error) {
		if opened++; opened == 1 {
			if _, err := d.page(ctx, "b", pageOf(2, 0, store.Question{})); err != nil {
				t.Error(err)
			}
		}
		open++
		return endless{open: &open}, nil
	}
	if _, err := d.page(t.Context(), "b", pageOf(1, 0, store.Question{})); err != nil {
		t.Error(err)
	}
	if open != 1 {
		t.Errorf("%d snapshots are open", open)
	}
}
