package issuer_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func shortLived(f *issuertest.Fleet, region string) token.Token {
	return f.Token(&issuerv1.CreateTokenRequest{Role: "region", Region: region, ShortLived: true})
}

func TestTheTokenDecidesWhetherANewHostIsShortLived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		spot := f.NewHost(fleet.ShortLivedName("web", "key"))
		wantRefusal(t, spot, iad(f, 0), issuerv1.Refusal_REFUSAL_INVALID, "token create --region iad --short-lived")
		must(spot.Join(shortLived(f, "iad")))
		must(spot.Join(iad(f, 0))) // it has joined before

		permanent := f.NewHost("web")
		wantRefusal(t, permanent, shortLived(f, "iad"), issuerv1.Refusal_REFUSAL_INVALID, "web is a permanent host")
		must(permanent.Join(iad(f, 0)))
	})
}

func TestOnlyTokensForAnyNodeOrEdgeAreShortLived(t *testing.T) {
	f := issuertest.New(t, time.Hour)
	for _, r := range []*issuerv1.CreateTokenRequest{{Role: "router"}, {Role: "global"}, {Role: "edge", Name: "a"}} {
		r.ShortLived = true
		r.TtlMs = 1000
		if _, err := f.As(f.Operator).CreateToken(t.Context(), r); err == nil {
			t.Errorf("%v was accepted", r)
		}
	}
}
