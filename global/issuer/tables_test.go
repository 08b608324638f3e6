package issuer_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func TestTheStoredTokenDecidesWhetherAnEdgeReadsTablesAlsoAfterARenewal(t *testing.T) {
	for _, want := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := issuertest.New(t, 10*time.Minute)
			f.Add("router", "r1")
			h := f.NewHost("e1")
			edited := f.Token(&issuerv1.CreateTokenRequest{Role: "edge", ReadsTables: want})
			if edited.ReadsTables != want {
				t.Errorf("the token's text says %v", edited.ReadsTables)
			}
			edited.ReadsTables = !want
			must(h.Join(edited))
			renewAs(t, h, "")
			if got := h.Source.ReadsTables(); got != want {
				t.Errorf("the certificate says %v, want %v", got, want)
			}
		})
	}
}
