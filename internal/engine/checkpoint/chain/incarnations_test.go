//go:build integration

package chain_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/s3test"
)

func TestStartsThatFollowFastKeepAFewChains(t *testing.T) {
	for _, address := range []string{t.TempDir(), s3test.Start(t).Address} {
		in, err := storage.OpenText(address)
		if err != nil {
			t.Fatal(err)
		}
		put := func(w record.Incarnation) {
			if err := in.Write(t.Context(), chain.Folder(w)+"/ltx/0/x", strings.NewReader("x"), 1); err != nil {
				t.Fatal(err)
			}
		}
		put(record.Incarnation{Node: "w/1", Boot: 100, Bits: 1}) // an incarnation that ran for a long time
		for i := range 20 {
			put(record.Incarnation{Node: "w/1", Boot: uint64(90_000 + i), Bits: uint64(i)})
		}
		put(record.Incarnation{Node: "w2", Boot: 7, Bits: 1})
		if err := chain.Prune(t.Context(), in, "w/1"); err != nil {
			t.Fatal(err)
		}
		left, err := chain.Incarnations(t.Context(), in, "")
		if err != nil || len(left) != 11 || left[0] != (record.Incarnation{Node: "w/1", Boot: 90_019, Bits: 19}) || left[8].Boot != 90_011 || left[9].Boot != 100 || left[10].Node != "w2" {
			t.Errorf("%s: left %v, %v", address, left, err)
		}
	}
}
