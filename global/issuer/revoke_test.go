package issuer_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/global/issuer"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func TestRevokingTheLastOfAKindNeedsForce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		holder := func(place, name string) identity.Holder { return f.Add(place, name).Source.Holder() }
		a, b, c, r1, r2 := holder("iad", "a"), holder("iad", "b"), holder("iad", "c"), holder("router", "r1"),
			holder("router", "r2")
		byHand := identity.Holder{ID: identity.ID{Fleet: "acme", Role: identity.Node, Region: "fra", Name: "x"}}
		f.Gateways.Store("iad", []string{"a", "b"})
		f.Gateways.Store("fra", []string{"x"})
		for i, step := range []struct {
			holders []identity.Holder
			force   bool
			refusal string
		}{
			{[]identity.Holder{a, b}, false, "last gateway of region iad"},
			{[]identity.Holder{a}, false, ""},
			{[]identity.Holder{b}, false, "last gateway of region iad"},
			{[]identity.Holder{c}, false, ""},
			{[]identity.Holder{b}, true, ""},
			{[]identity.Holder{b}, false, ""}, // again
			{[]identity.Holder{byHand}, false, "last gateway of region fra"},
			{[]identity.Holder{r1}, false, ""},
			{[]identity.Holder{r2}, false, "last router"},
			{[]identity.Holder{f.Global.Source.Holder()}, false, "last global node"},
			{[]identity.Holder{f.Operator.Holder()}, false, "your own name"},
		} {
			err := f.Revoke(step.force, step.holders...)
			if (err == nil) != (step.refusal == "") || err != nil && !strings.Contains(err.Error(), step.refusal) {
				t.Errorf("step %d: %v, want %q", i, err, step.refusal)
			}
		}
	})
}

func TestAProcessRevokesOnlyItselfAndIsThenNotRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		a, b := f.Add("iad", "a"), f.Add("iad", "b")
		f.StopGlobal()
		f.StartGlobal()
		revoke := func(s *issuerv1.Signed, dry bool) codes.Code {
			_, err := f.As(a.Source).Revoke(t.Context(),
				&issuerv1.RevokeRequest{Revocations: []*issuerv1.Signed{s}, DryRun: dry})
			return status.Code(err)
		}
		own := must(signed.Resign(a.Source.ID(), must(renewal.OpenHostKey(a.Files))))
		if got := revoke(must(signed.Revoke(b.Source.Holder(), a.Source)), false); got != codes.InvalidArgument {
			t.Errorf("a revokes b: %v", got)
		}
		if got := revoke(must(signed.Revoke(b.Source.Holder(), f.Operator)), false); got != codes.PermissionDenied {
			t.Errorf("a passes on a revocation of b: %v", got)
		}
		revoke(own, true)
		time.Sleep(10 * time.Second)
		if err := b.Accepts(a.Source); err != nil {
			t.Errorf("after a dry run: %v", err)
		}
		client, request := f.As(a.Source),
			&issuerv1.RenewRequest{PublicKey: must(identity.NewKey()).Public, Addresses: a.Addresses}
		must(client.Renew(t.Context(), request))
		if got := revoke(own, false); got != codes.OK {
			t.Errorf("a revokes itself: %v", got)
		}
		if _, err := client.Renew(t.Context(), request); err == nil { // before any process has heard of it
			t.Error("a revoked process was renewed")
		}
		time.Sleep(time.Second)
		if b.Accepts(a.Source) == nil {
			t.Error("its peer accepts it")
		}
	})
}

func TestARegionHearsNothingOfAnotherRegion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		f.Add("router", "r1")
		r2, fra, edge := f.Add("router", "r2"), f.Add("fra", "x"), f.Add("edge", "e1")
		time.Sleep(2 * time.Second)
		count := func(h *issuertest.Host) (messages, revocations *atomic.Int32) {
			messages, revocations = new(atomic.Int32), new(atomic.Int32)
			stream := must(f.As(h.Source).Follow(t.Context(), &issuerv1.FollowRequest{Addresses: h.Addresses}))
			go func() {
				for m, err := stream.Recv(); err == nil; m, err = stream.Recv() {
					messages.Add(1)
					revocations.Add(int32(len(m.GetRevocations())))
				}
			}()
			return messages, revocations
		}
		messages, revocations := count(fra)
		_, atEdge := count(edge)
		for i := range 5 {
			if err := f.Revoke(false, f.Add("iad", fmt.Sprint("w", i)).Source.Holder()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		if messages.Load() != 1 || atEdge.Load() != 5 {
			t.Errorf("fra got %d messages, want only the first; the edge got %d revocations, want 5", messages.Load(),
				atEdge.Load())
		}
		if err := f.Revoke(false, r2.Source.Holder()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if revocations.Load() != 1 {
			t.Errorf("fra got %d revocations, want that of the router", revocations.Load())
		}
	})
}

func TestAMemberThatCallsTooOftenDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		a, b, key := f.Add("iad", "a"), f.Add("fra", "b"), must(identity.NewKey())
		renew := func(client issuerv1.IssuerServiceClient) codes.Code {
			_, err := client.Renew(t.Context(), &issuerv1.RenewRequest{PublicKey: key.Public, Addresses: a.Addresses})
			return status.Code(err)
		}
		last, client := codes.OK, f.As(a.Source)
		for range 40 {
			last = renew(client)
		}
		if other := renew(f.As(b.Source)); last != codes.ResourceExhausted || other != codes.OK {
			t.Errorf("the 40th call: %v; another member: %v", last, other)
		}
	})
}

func TestTheAuthorityChangesOnlyInWaysThatKeepTheFleetWorking(t *testing.T) {
	f := issuertest.New(t, time.Hour)
	own, other := f.Authority.Authority, certtest.New(t, "acme").Authority
	keyOf := func(a *identity.Authority) []byte { return must(must(a.NewIssuer(time.Now())).Encode()) }
	hour := time.Hour.Milliseconds()
	for want, request := range map[string]*issuerv1.SetAuthorityRequest{
		"not signed by":               {Trust: f.Trust(2, other, own, other)},
		"changed concurrently":        {Trust: f.Trust(1, own, own, other)},
		"must include the CA":         {Trust: f.Trust(2, own, other)},
		"cannot verify":               {Trust: f.Trust(2, own, own, other), Issuer: keyOf(other), TtlMs: hour},
		"belongs to fleet":            {Issuer: keyOf(certtest.New(t, "other").Authority), TtlMs: hour},
		"from 1m to":                  {Issuer: keyOf(own), TtlMs: 1},
		"contains no PEM private key": {Issuer: own.CertPEM(), TtlMs: hour},
	} {
		if _, err := f.As(f.Operator).SetAuthority(t.Context(), request); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, err := f.As(f.Add("iad", "a").Source).GetAuthority(t.Context(),
		&issuerv1.GetAuthorityRequest{}); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a node asks for the authority: %v", err)
	}
}

func TestARevocationThatAPeerHasForgedDoesNotCount(t *testing.T) {
	f := issuertest.New(t, time.Hour)
	a, b := f.Add("iad", "a"), f.Add("iad", "b")
	key := a.Source.ID().String() + " " + a.Source.Holder().Host
	for _, data := range [][]byte{nil, must(proto.Marshal(must(signed.Revoke(b.Source.Holder(), f.Operator))))} {
		if f.Issuer.Apply(issuer.Row{Kind: "revocation", Key: key, Data: data}, "z") == nil {
			t.Error("the row is taken")
		}
	}
	must(f.As(a.Source).Renew(t.Context(),
		&issuerv1.RenewRequest{PublicKey: must(identity.NewKey()).Public, Addresses: a.Addresses}))
}

func TestAGlobalNodeThatStopsServingSendsItsFollowersAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		a := f.Add("iad", "a")
		time.Sleep(time.Second)
		stream := must(f.As(a.Source).Follow(t.Context(), &issuerv1.FollowRequest{Addresses: a.Addresses}))
		must(stream.Recv())
		f.Unready.Store(true)
		begun := time.Now()
		if _, err := stream.Recv(); status.Code(err) != codes.Unavailable || time.Since(begun) > 5*time.Second {
			t.Errorf("after %v: %v", time.Since(begun), err)
		}
	})
}

func TestRoutersThatHaveVanishedHideNoNewOne(t *testing.T) {
	f := issuertest.New(t, time.Hour)
	shared := f.Token(&issuerv1.CreateTokenRequest{Role: "router"})
	var newest *issuertest.Host
	for i := range renewal.MaxAddresses + 1 {
		newest = f.NewHost(fmt.Sprintf("r%02d", i))
		must(newest.Join(shared))
	}
	got := must(f.NewHost("e1").Join(f.Token(&issuerv1.CreateTokenRequest{Role: "edge"}))).GetDirections().GetRouters()
	if len(got) != renewal.MaxAddresses || !slices.Contains(got, newest.Addresses.GetGrpc()) {
		t.Errorf("an edge is told %v", got)
	}
}
