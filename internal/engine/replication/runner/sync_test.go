package runner

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// threePages is a peer whose answer has three pages, each with a position.
type threePages struct{ sending }

func (threePages) Ask(_ context.Context, _ record.Node, question []byte) ([]byte, error) {
	_, n := binary.Uvarint(question[2:]) // the id of the answer
	number, _ := binary.Uvarint(question[2+n:])
	p := store.Page{Sets: []store.Set{{At: record.Position{Incarnation: record.Incarnation{Node: "b", Boot: number + 1}, Sequence: 1}, Last: true}}}
	return replication.NewAnswer(p, number == 2), nil
}

// refusing is a store that cannot take the second page of an answer.
type refusing struct {
	store.Store
	took []uint64
}

func (s *refusing) Receive(store.Purpose) store.Receiver { return s }

func (s *refusing) Take(_ context.Context, p ...store.Page) error {
	if s.took = append(s.took, p[0].Sets[0].At.Incarnation.Boot); len(s.took) == 2 {
		return errors.New("no")
	}
	return nil
}

// A position says that all shared rows before it were received. So a sync must not go
// on to the positions after a page that was not taken.
func TestAPageThatCannotBeTakenEndsTheSync(t *testing.T) {
	db, err := memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/x", Node: "a"})
	if err != nil {
		t.Fatal(err)
	}
	s := &refusing{Store: db}
	r, err := New(Config{Node: "a", Store: s, Mesh: threePages{func([]byte) {}}})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.sync(t.Context(), "b", store.Question{}, store.Sync); err == nil || !slices.Equal(s.took, []uint64{1, 2}) {
		t.Errorf("the second page was refused, and the sync ended with %v after pages %v", err, s.took)
	}
}

// flaky is a peer whose answer begins with the shared part. Unless it is stable, the link fails
// before the last page.
type flaky struct {
	threePages
	stable bool
}

func (f *flaky) Ask(ctx context.Context, to record.Node, question []byte) ([]byte, error) {
	_, n := binary.Uvarint(question[2:])
	switch number, _ := binary.Uvarint(question[2+n:]); {
	case number == 0:
		return replication.NewAnswer(store.Page{Covered: &store.Covered{}}, false), nil
	case number == 2 && !f.stable:
		return nil, errors.New("link lost")
	}
	return f.threePages.Ask(ctx, to, question)
}

// counting is a store that notes how many pages it gets at a time.
type counting struct {
	store.Store
	took []int
}

func (s *counting) Receive(store.Purpose) store.Receiver { return s }

func (s *counting) Take(_ context.Context, p ...store.Page) error {
	s.took = append(s.took, len(p))
	return nil
}

func TestANodeMakesProgressThoughEveryAnswerBreaksOff(t *testing.T) {
	db, err := memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/x", Node: "a"})
	if err != nil {
		t.Fatal(err)
	}
	s, peer := &counting{Store: db}, &flaky{threePages: threePages{func([]byte) {}}}
	r, err := New(Config{Node: "a", Store: s, Mesh: peer})
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range []struct {
		stable bool
		took   []int
	}{{}, {}, {}, {false, []int{1, 1}}, {true, []int{1, 1, 1}}, {}, {true, []int{3}}} {
		s.took, peer.stable = nil, c.stable
		if err := r.sync(t.Context(), "b", store.Question{}, store.Sync); (err == nil) != c.stable || !slices.Equal(s.took, c.took) {
			t.Errorf("sync %d applied %v pages and ended with %v, want %v", i, s.took, err, c.took)
		}
	}
}
