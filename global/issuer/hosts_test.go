package issuer_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/global/issuer"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func hostsThat(f *issuertest.Fleet, match func(*globalv1.Host) bool) string {
	var names []string
	for _, g := range f.Issuer.Hosts(nil).GetGroups() {
		for _, h := range g.GetHosts() {
			if match(h) && g.GetRole() != "global" {
				names = append(names, h.GetName())
			}
		}
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestAHostIsUnstartedUntilItsProcessCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		check := func(after, unstarted, following string) {
			t.Helper()
			time.Sleep(time.Second)
			got := [2]string{hostsThat(f, (*globalv1.Host).GetUnstarted), hostsThat(f, (*globalv1.Host).GetFollows)}
			if want := [2]string{unstarted, following}; got != want {
				t.Errorf("after %s, unstarted and following are %q, want %q", after, got, want)
			}
		}
		h := f.NewHost("w1")
		first := iad(f, 0)
		must(h.Join(first))
		check("the join", "w1", "")
		probing, cancel := context.WithCancel(t.Context())
		must(must(f.As(must(identity.Load(h.Files))).Follow(probing, &issuerv1.FollowRequest{Addresses: h.Addresses, Probe: true})).Recv())
		cancel()
		check("a command's probe", "w1", "")
		h.Start()
		check("the start", "", "w1")
		h.Stop()
		must(h.Join(iad(f, 0)))
		check("a stop and another join", "", "")

		users := must(must(f.As(f.Operator).ListMembers(t.Context(), &issuerv1.ListMembersRequest{Token: first.Secret.ID()})).Recv())
		if all := users.GetMembers(); len(all) != 1 || all[0].GetToken() != first.Secret.ID() {
			t.Errorf("the users of the first token: %v", all)
		}
	})
}

// addVanished stores short-lived members of region iad that joined an hour ago.
func addVanished(t testing.TB, f *issuertest.Fleet, count int) {
	for i := range count {
		key := identity.HostOf(fmt.Append(nil, i))
		id := identity.ID{Fleet: f.Operator.ID().Fleet, Role: identity.Node, Region: "iad", Name: fleet.ShortLivedName("spot", key)}
		m := &issuerv1.Member{JoinedUnixMs: time.Now().Add(-time.Hour).UnixMilli(), ExpiresUnixMs: time.Now().Add(time.Hour).UnixMilli(), Unstarted: i%2 == 0}
		if err := f.Issuer.Apply(issuer.Row{Kind: "member", Key: id.String() + " " + key, Data: must(proto.Marshal(m))}, "1"); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRoutersGetNeitherVanishedHostsNorUnchangedGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		f.Add("iad", "w1")
		addVanished(t, f, 2000)
		time.Sleep(time.Second)
		if got := hostsThat(f, func(*globalv1.Host) bool { return true }); got != "w1" {
			t.Errorf("listed: %.100s", got)
		}
		var known []byte
		for _, g := range f.Issuer.Hosts(nil).GetGroups() {
			known = append(known, g.GetDigest()...)
		}
		f.Add("router", "r1")
		for _, g := range f.Issuer.Hosts(known).GetGroups() {
			if changed := g.GetRole() == "router"; g.GetOmitted() == changed || (len(g.GetHosts()) > 0) != changed {
				t.Errorf("after a router has joined: %v", g)
			}
		}
	})
}

func BenchmarkHostsAmong30000Vanished(b *testing.B) {
	f := issuertest.New(b, time.Hour)
	addVanished(b, f, 30_000)
	b.ReportAllocs()
	for b.Loop() {
		f.Issuer.Hosts(nil)
	}
}

func TestADepartureLastsUntilAnotherHostTakesTheName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		revoke := func(h *issuertest.Host, request *issuerv1.RevokeRequest) {
			request.Revocations = []*issuerv1.Signed{must(signed.Revoke(h.Source.Holder(), f.Operator))}
			must(f.As(f.Operator).Revoke(t.Context(), request))
		}
		check := func(after, want string) {
			t.Helper()
			time.Sleep(time.Second)
			if got := hostsThat(f, (*globalv1.Host).GetLeft); got != want {
				t.Errorf("after %s: %q, want %q", after, got, want)
			}
		}

		router := f.Add("router", "r1")
		f.Add("router", "r2")
		edge := f.Add("edge", "e1")
		revoke(edge, &issuerv1.RevokeRequest{Leave: true, DryRun: true})
		revoke(edge, &issuerv1.RevokeRequest{})
		check("a revocation", "")
		revoke(edge, &issuerv1.RevokeRequest{Leave: true})
		check("an operator's leave", "e1")
		revoke(edge, &issuerv1.RevokeRequest{})
		check("a new signature, as for a new CA", "e1")

		own := must(signed.Resign(router.Source.ID(), must(renewal.OpenHostKey(router.Files))))
		// The global node may close the connection before it answers.
		_, _ = f.As(router.Source).Revoke(t.Context(), &issuerv1.RevokeRequest{Revocations: []*issuerv1.Signed{own}, Force: true})
		check("a host's own leave", "e1 r1")

		successor := f.Add("edge", "e1")
		check("a new host has joined", "r1")
		revoke(successor, &issuerv1.RevokeRequest{})
		check("the new host's revocation", "r1")
	})
}
