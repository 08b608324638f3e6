package issuer_test

import (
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
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

const day = 24 * time.Hour

// addSpotMembers stores short-lived members of iad that joined at a time. Their addresses repeat.
func addSpotMembers(t *testing.T, f *issuertest.Fleet, count int, joined time.Time) {
	t.Helper()
	for i := range count {
		host := fmt.Sprintf("%016x%016x", joined.Unix(), i)
		id := identity.ID{Fleet: "acme", Role: identity.Node, Region: "iad", Name: fleet.ShortLivedName("web", host)}
		data := must(proto.Marshal(&issuerv1.Member{
			JoinedUnixMs: joined.UnixMilli(), ExpiresUnixMs: joined.Add(90 * day).UnixMilli(),
			Addresses: &issuerv1.Addresses{Gossip: fmt.Sprintf("203.0.113.%d:7400", i%200)},
		}))
		if err := f.Issuer.Apply(issuer.Row{Kind: "member", Key: id.String() + " " + host, Data: data}, "1"); err != nil {
			t.Fatal(err)
		}
	}
}

func TestANewHostGetsLiveSeedsAmongTenThousandThatHaveVanished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		spot := shortLived(f, "iad")
		join := func(name string) *issuertest.Host {
			h := f.NewHost(fleet.ShortLivedName(name, name))
			must(h.Join(spot))
			return h
		}
		gateway := join("gateway")
		successor := join("successor")
		follower := join("follower")
		follower.Start()
		f.Gateways.Store("iad", []string{gateway.Name})
		time.Sleep(time.Second)
		addSpotMembers(t, f, 10_000, time.Now().Add(-day))
		addSpotMembers(t, f, 20, time.Now())

		seeds := must(f.NewHost(fleet.ShortLivedName("web", "new")).Join(spot)).GetDirections().GetSeeds()
		if len(seeds) > 8 || !slices.Contains(seeds, gateway.Addresses.GetGossip()) || !slices.Contains(seeds, follower.Addresses.GetGossip()) {
			t.Errorf("seeds %v, want the gateway and the follower among at most 8", seeds)
		}
		time.Sleep(2 * time.Second)
		f.Gateways.Store("iad", []string{successor.Name})
		time.Sleep(2 * time.Second)
		if seeds, _ := follower.Agent.Seeds(); !slices.Contains(seeds, successor.Addresses.GetGossip()) {
			t.Errorf("seeds %v, want the new gateway", seeds)
		}
	})
}

func memberNames(t *testing.T, f *issuertest.Fleet) string {
	var names []string
	stream := must(f.As(f.Operator).ListMembers(t.Context(), &issuerv1.ListMembersRequest{}))
	for _, m := range must(stream.Recv()).GetMembers() {
		names = append(names, must(identity.ParseHolder(m.GetIdentity(), m.GetHost())).ID.Name)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestMembersAreDroppedLongAfterTheirCertificatesUnlessTheyStillMatter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, 10*day)
		open := iad(f, 0)
		limited := iad(f, 1)
		joinAgo := func(ago time.Duration, name string, with token.Token) identity.Holder {
			f.Skew.Store(int64(-ago))
			defer f.Skew.Store(0)
			r := request(t, with.Secret)
			r.Name = name
			if reason := f.Issuer.Join(t.Context(), r).GetReason(); reason != "" {
				t.Fatal(reason)
			}
			return identity.NewHolder(with.Identity(name), identity.HostOf(r.GetHostKey()))
		}
		joinAgo(41*day, "old", open)
		joinAgo(41*day, "older", open)
		joinAgo(39*day, "recent", open)
		joinAgo(41*day, "counted", limited)
		if err := f.Revoke(true, joinAgo(41*day, "revoked", open), identity.NewHolder(open.Identity("by-hand"), "")); err != nil {
			t.Fatal(err)
		}
		f.Add("iad", "live")
		time.Sleep(time.Second)
		wantAfterARound := func(when, want string) {
			t.Helper()
			time.Sleep(time.Hour)
			if got := memberNames(t, f); got != want {
				t.Errorf("%s: got %s, want %s", when, got, want)
			}
		}
		f.Skew.Store(int64(400 * day))
		wantAfterARound("with a wrong clock", "by-hand counted g1 live old older recent revoked")
		f.Skew.Store(0)
		wantAfterARound("with the right clock", "by-hand counted g1 live recent revoked")

		wantRefusal(t, f.NewHost("next"), limited, issuerv1.Refusal_REFUSAL_TOKEN_USED, "1 of 1")
		for _, listed := range must(f.As(f.Operator).ListTokens(t.Context(), &issuerv1.ListTokensRequest{})).GetTokens() {
			if listed.GetId() == open.Secret.ID() && listed.GetUses() != 4 {
				t.Errorf("the token shows %d uses, want 4", listed.GetUses())
			}
		}
	})
}
