//go:build integration

package sim

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
)

// A fault is written once: it has the same outcome in virtual time and on real sockets,
// where the same checks hold each tier against the same truth.
func TestEveryFaultHealsInBothWorlds(t *testing.T) {
	for _, kind := range fault.Kinds() {
		tried := slices.ContainsFunc(both, func(line string) bool { return strings.HasPrefix(line, kind+" ") })
		if !tried && kind != string(fault.Heal) && kind != string(fault.PoisonEdge) { // these worlds have no edges
			t.Errorf("the list both has no example of %s", kind)
		}
	}
	simulated, err := NewWorld(1, small())
	if err != nil {
		t.Fatal(err)
	}
	want := course(t, simulated)
	if testing.Short() {
		t.Skip("the real world takes half a minute")
	}
	f, err := real.Start(t.Context(), real.Config{Spec: small()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	}()
	w, err := real.NewWorld(t.Context(), real.WorldConfig{Fleet: f})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- w.Run(ctx) }()
	defer func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	if diff := cmp.Diff(want, course(t, w)); diff != "" {
		t.Errorf("truth (-simulated +real):\n%s", diff)
	}
}
