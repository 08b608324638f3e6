package issuer_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// rebuild starts the global node without its rows and without what it has learned, and gives it a key.
func rebuild(t *testing.T, f *issuertest.Fleet) {
	f.StopGlobal()
	if err := identity.ReplaceFile(renewal.LearnedFile(f.Global.Files), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	f.Issuer = nil
	f.StartGlobal()
	must(f.As(f.Operator).SetAuthority(t.Context(), &issuerv1.SetAuthorityRequest{
		Trust: f.Trust(2, f.Authority.Authority, f.Authority.Authority), Issuer: must(f.Key.Encode()), TtlMs: time.Hour.Milliseconds(),
	}))
	time.Sleep(20 * time.Second)
}

func revokeAs(t *testing.T, f *issuertest.Fleet, operator *identity.Source, h identity.Holder) {
	request := &issuerv1.RevokeRequest{Revocations: []*issuerv1.Signed{must(signed.Revoke(h, operator))}}
	must(f.As(operator).Revoke(t.Context(), request))
	time.Sleep(2 * time.Second)
}

func TestRevocationsReturnAfterARebuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		carol := f.NewOperator(f.Authority.Authority, "carol")
		survivor := f.Add("iad", "a")
		thief := f.Add("iad", "thief")
		thief.Stop()
		revokeAs(t, f, carol, thief.Source.Holder())
		revokeAs(t, f, f.Operator, carol.Holder())
		survivor.Stop()
		survivor.Start() // it has only its file

		rebuild(t, f)
		request := &issuerv1.RenewRequest{PublicKey: must(identity.NewKey()).Public, Addresses: thief.Addresses}
		if _, err := f.As(thief.Source).Renew(t.Context(), request); err == nil {
			t.Error("a revoked certificate was renewed")
		}
		late := f.Add("iad", "late")
		time.Sleep(2 * time.Second)
		if late.Accepts(thief.Source) == nil || late.Accepts(carol) == nil || late.Accepts(survivor.Source) != nil {
			t.Error("a new host does not refuse exactly the revoked")
		}
		if !late.Source.IsLockedOut("iad", "thief") || !survivor.Source.IsLockedOut("iad", "thief") {
			t.Error("the thief's machines get traffic again")
		}
	})
}

func TestARegionReturnsNoRevocationOfItsOwnMaking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		carol := f.NewOperator(f.Authority.Authority, "carol")
		bad := f.Add("fra", "bad")
		victim := f.Add("iad", "victim").Source.Holder()
		revokeAs(t, f, f.Operator, carol.Holder())
		stores := func(s *issuerv1.Signed) bool {
			request := &issuerv1.ReturnRevocationsRequest{Revocations: []*issuerv1.Signed{s}}
			must(f.As(bad.Source).ReturnRevocations(t.Context(), request))
			named := &issuerv1.ListMembersRequest{Name: must(signed.Subject(s)).ID.Name}
			page, _ := must(f.As(f.Operator).ListMembers(t.Context(), named)).Recv()
			return slices.ContainsFunc(page.GetMembers(), (*issuerv1.Member).GetRevoked)
		}
		must(f.As(f.Operator).FinishRebuild(t.Context(), &issuerv1.FinishRebuildRequest{}))
		genuine := must(signed.Revoke(victim, f.Operator))
		if stores(genuine) {
			t.Error("a revocation was stored without a rebuild")
		}

		rebuild(t, f)
		invented := identity.ID{Fleet: "acme", Role: identity.Node, Region: "fra", Name: "invented"}
		for by, s := range map[string]*issuerv1.Signed{
			"the node":           must(signed.Revoke(victim, bad.Source)),
			"a revoked operator": must(signed.Revoke(victim, carol)),
			"an invented host":   must(signed.Resign(invented, must(renewal.OpenHostKey(bad.Files)))),
		} {
			if stores(s) {
				t.Errorf("a revocation by %s was stored", by)
			}
		}
		if !stores(genuine) {
			t.Error("an operator's revocation was skipped")
		}
	})
}

func TestAWorkerIsLockedOutUntilItsSuccessorStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		f.Add("router", "r1")
		listeners := []*issuertest.Host{f.Add("edge", "e1"), f.Add("iad", "peer")}
		want := func(when string, lockedOut bool) {
			time.Sleep(3 * time.Second)
			for _, h := range listeners {
				if got := h.Source.IsLockedOut("iad", "w"); got != lockedOut {
					t.Errorf("%s, %s has it locked out: %v", when, h.Name, got)
				}
			}
		}
		stolen := f.Add("iad", "w")
		stolen.Stop()
		want("at first", false)
		revokeAs(t, f, f.Operator, stolen.Source.Holder())
		want("after the revocation", true)

		successor := f.NewHost("w")
		must(successor.Join(f.Token(&issuerv1.CreateTokenRequest{Role: "region", Region: "iad"})))
		want("after a join", true)
		successor.Start()
		want("after the start", false)
		successor.Stop()
		want("while the successor is down", false)
		revokeAs(t, f, f.Operator, successor.Source.Holder())
		f.Skew.Store(int64(48 * time.Hour))
		time.Sleep(time.Minute)
		want("after its certificate has expired", true)
	})
}

func TestATokenEndsWithItsOperatorAlsoIfItArrivesLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		carol := f.NewOperator(f.Authority.Authority, "carol")
		create := func(shortLived bool) string {
			request := &issuerv1.CreateTokenRequest{Role: "region", Region: "iad", TtlMs: time.Hour.Milliseconds(), ShortLived: shortLived}
			return must(f.As(carol).CreateToken(t.Context(), request)).GetToken().GetId()
		}
		want := map[string]string{create(false): "revoked", create(true): "active"}
		f.Skew.Store(int64(time.Minute)) // as if another global node made it after the revocation
		want[create(true)] = "revoked"
		f.Skew.Store(0)
		revokeAs(t, f, f.Operator, carol.Holder())
		for _, got := range must(f.As(f.Operator).ListTokens(t.Context(), &issuerv1.ListTokensRequest{})).GetTokens() {
			if got.GetState() != want[got.GetId()] {
				t.Errorf("%v, want %s", got, want[got.GetId()])
			}
		}
	})
}
