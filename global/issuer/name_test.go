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

func TestTheTokenOfARemedyKeepsAnEdgesHomeAndRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		f.Add("router", "r1")
		edges := func(shortLived bool) token.Token {
			return f.Token(&issuerv1.CreateTokenRequest{Role: "edge", Home: "iad", ReadsTables: true, ShortLived: shortLived})
		}
		const like = "token create --role edge --region iad --read-tables"
		wantRefusal(t, f.NewHost("e1"), edges(true), issuerv1.Refusal_REFUSAL_INVALID, like)
		wantRefusal(t, f.NewHost(fleet.ShortLivedName("e", "key")), edges(false), issuerv1.Refusal_REFUSAL_INVALID, like+" --short-lived")

		must(f.NewHost("e1").Join(edges(false)))
		wantRefusal(t, f.NewHost("e1"), edges(false), issuerv1.Refusal_REFUSAL_NAME_IN_USE, like+" --replace e1")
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
