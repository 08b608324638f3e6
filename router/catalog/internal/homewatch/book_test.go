package homewatch

import (
	"context"
	"log/slog"
	"slices"
	"testing"
)

func TestSavedAddressesBelongToOneHome(t *testing.T) {
	dir := t.TempDir()
	open := func(region string) *Book {
		return OpenBook(dir, region, []string{"seed:1"}, slog.New(slog.DiscardHandler))
	}
	b := open("iad")
	b.fromNode([]string{"replaced:1"})
	b.fromNode([]string{"node:1"})
	b.FromRouter([]string{"gateway:1"})
	b.FromRouter(nil)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if err := b.Run(stopped); err != nil {
		t.Fatal(err)
	}
	for region, want := range map[string][]string{"iad": {"gateway:1", "node:1", "seed:1"}, "ams": {"seed:1"}} {
		if got := slices.Sorted(slices.Values(open(region).addresses())); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", region, got, want)
		}
	}
}
