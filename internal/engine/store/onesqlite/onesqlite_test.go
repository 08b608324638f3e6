package onesqlite_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store/onesqlite"
)

func TestFirstEngineKeepsTheProcess(t *testing.T) {
	var c onesqlite.Custody
	for range 2 {
		if err := c.Take(onesqlite.Cgo); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Take(onesqlite.Modernc); err == nil || !strings.Contains(err.Error(), "mattn") || !strings.Contains(err.Error(), "modernc") {
		t.Errorf("the second engine: %v", err)
	}
}

func TestOnlyOneOfManyTakes(t *testing.T) {
	var c onesqlite.Custody
	var group sync.WaitGroup
	var took [3]bool
	for _, e := range []onesqlite.Engine{onesqlite.Cgo, onesqlite.Modernc} {
		group.Go(func() { took[e] = c.Take(e) == nil })
	}
	group.Wait()
	if took[onesqlite.Cgo] == took[onesqlite.Modernc] {
		t.Errorf("taken: %v", took)
	}
}
