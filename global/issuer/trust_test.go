package issuer_test

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/global/issuer"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func TestAStoredListCountsOnceItsSignerIsTrustedAndNeverGoesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		own := f.Authority.Authority
		next := certtest.New(t, "acme").Authority
		wantList := func(want uint64) {
			t.Helper()
			time.Sleep(10 * time.Second)
			stored := must(f.As(f.Operator).GetAuthority(t.Context(), &issuerv1.GetAuthorityRequest{}))
			if got := must(signed.ReadTrust(stored.GetTrust())).Number; got != want {
				t.Errorf("list %d, want %d", got, want)
			}
		}
		_ = f.Issuer.Apply(issuer.Row{Kind: "trust", Data: must(proto.Marshal(f.Trust(9, next, own, next)))}, "y")
		wantList(1)
		if err := identity.ReplaceFile(f.Global.Files.CA, append(own.CertPEM(), next.CertPEM()...), 0o600); err != nil {
			t.Fatal(err)
		}
		wantList(9)
		_ = f.Issuer.Apply(issuer.Row{Kind: "trust", Data: must(proto.Marshal(f.Trust(8, own, own)))}, "z")
		wantList(9)
	})
}

func TestARevokedOperatorSignsNothingNewAndEarlierRevocationsStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		bob := f.NewOperator(f.Authority.Authority, "bob")
		eve := f.NewOperator(f.Authority.Authority, "eve")
		byBob := func(victim *identity.Source) *issuerv1.RevokeRequest {
			return &issuerv1.RevokeRequest{Force: true, Revocations: []*issuerv1.Signed{must(signed.Revoke(victim.Holder(), bob))}}
		}
		must(f.As(bob).Revoke(t.Context(), byBob(eve)))
		if err := f.Revoke(false, bob.Holder()); err != nil {
			t.Fatal(err)
		}
		a := f.Add("iad", "a")
		for _, caller := range []*identity.Source{bob, f.Operator, a.Source} {
			if _, err := f.As(caller).Revoke(t.Context(), byBob(a.Source)); err == nil {
				t.Errorf("accepted from %v", caller.ID())
			}
		}
		reloaded := issuer.Row{Kind: "revocation", Key: eve.ID().String() + " ", Data: must(proto.Marshal(byBob(eve).GetRevocations()[0]))}
		if err := f.Issuer.Apply(reloaded, "z"); err != nil {
			t.Errorf("bob's earlier revocation is lost at a restart: %v", err)
		}
		time.Sleep(time.Second)
		if a.Accepts(eve) == nil {
			t.Error("a new host admits eve")
		}
	})
}
