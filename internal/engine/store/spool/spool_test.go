package spool_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
)

// row returns about a KiB.
func row(i int) []record.Value {
	return []record.Value{record.Of(i), {}, record.Of(strings.Repeat("x", 1000+i%50))}
}

func fill(sp *spool.Spool, n int) (*spool.Rows, error) {
	rows := sp.NewRows()
	for i := range n {
		if err := rows.Add(row(i)); err != nil {
			return nil, err
		}
	}
	return rows, rows.Finish()
}

func TestRowsComeBackFromMemoryAndFileAndLeaveNothing(t *testing.T) {
	space := &spool.Space{Dir: t.TempDir(), Limit: 8 << 20}
	sp := space.Open()
	rows, err := fill(sp, 3000)
	if err != nil {
		t.Fatal(err)
	}
	read := 0
	err = rows.Each(func(got []record.Value) error {
		if !slices.Equal(got, row(read)) {
			t.Fatalf("row %d is %v", read, got)
		}
		read++
		return nil
	})
	if files, _ := os.ReadDir(space.Dir); err != nil || read != 3000 || space.Used() < 1<<20 || len(files) > 0 {
		t.Errorf("read %d rows (%v) from %d bytes on disk, in the files %v", read, err, space.Used(), files)
	}
	sp.Close()
	if _, err := fill(sp, 1); err == nil || space.Used() != 0 {
		t.Errorf("after Close, %d bytes are used, and a late writer gets %v", space.Used(), err)
	}
}

func TestSmallSpoolsWorkWithoutSpace(t *testing.T) {
	for _, space := range []*spool.Space{
		{Dir: t.TempDir(), Limit: 1 << 20},
		{Dir: filepath.Join(t.TempDir(), "missing"), Limit: 1 << 30},
	} {
		large := space.Open()
		if _, err := fill(large, 3000); !errors.Is(err, spool.ErrNoSpace) {
			t.Errorf("a large spool: %v", err)
		}
		if _, err := fill(space.Open(), 900); err != nil {
			t.Errorf("a small spool: %v", err)
		}
		large.Close()
	}
}
