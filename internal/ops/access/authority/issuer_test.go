package authority

import (
	"crypto/x509"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func TestNoSingleGlobalNodeIsBelieved(t *testing.T) {
	ours, thiefs := certtest.New(t, "acme"), certtest.New(t, "acme")
	list := func(number uint64, by *certtest.Authority) *issuerpb.Signed {
		s, err := signed.Trust{Number: number, Authorities: []*x509.Certificate{ours.Certificate(), by.Certificate()}}.Sign(by.Authority)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	holder := func(name string) identity.Holder {
		return identity.NewHolder(identity.ID{Fleet: "acme", Role: identity.Global, Name: name}, name)
	}
	says := func(name string, trust *issuerpb.Signed, revoked ...string) answer {
		a := answer{from: client.Endpoint{Name: name}, holder: holder(name), GetAuthorityResponse: &issuerpb.GetAuthorityResponse{Trust: trust}}
		for _, other := range []string{"g1", "g2"} {
			a.members = append(a.members, tokenadmin.Member{Holder: holder(other), Revoked: len(revoked) > 0 && revoked[0] == other})
		}
		return a
	}
	for name, c := range map[string]struct {
		answers []answer
		want    string // the number of the list and the nodes that may get a change, or a part of the error
	}{
		"it hides its revocation":   {[]answer{says("g1", list(9, ours)), says("g2", list(5, ours), "g1")}, "5 [g2]"},
		"it accuses the other":      {[]answer{says("g1", list(5, ours), "g2"), says("g2", list(5, ours), "g1")}, "is reported as revoked"},
		"it forges a list":          {[]answer{says("g1", list(9, thiefs)), says("g2", list(5, ours))}, "5 [g2]"},
		"it forges one, alone":      {[]answer{says("g1", list(9, thiefs))}, "not signed"},
		"it replays an old list":    {[]answer{says("g1", list(3, ours)), says("g2", list(5, ours))}, "5 [g2]"},
		"it says that there's none": {[]answer{says("g2", list(5, ours)), says("g1", nil)}, "5 [g2]"},
		"there is none":             {[]answer{says("g1", nil), says("g2", nil)}, "0 [g1 g2]"},
	} {
		i, err := combine(c.answers, []*x509.Certificate{ours.Certificate()})
		var nodes []string
		for _, at := range i.nodes {
			nodes = append(nodes, at.Name)
		}
		if got := fmt.Sprint(i.trust.Number, nodes, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestAChangeConcernsAllWhoCouldComeBack(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	id := func(name string) identity.ID { return identity.ID{Role: identity.Router, Name: name} }
	member := func(name, host string, left time.Duration, revoked bool) tokenadmin.Member {
		return tokenadmin.Member{Holder: identity.NewHolder(id(name), host), Expires: now.Add(left), Revoked: revoked}
	}
	all := processesOf([]statussurvey.Entry{
		{ID: id("silent")}, {ID: id("hand"), Answers: true}, {ID: id("replaced"), Joined: true, Answers: true},
		{ID: id("stolen"), Joined: true, Answers: true}, {ID: id("expired")}, {ID: id("banned"), Answers: true},
	}, []tokenadmin.Member{
		member("silent", "a", time.Hour, false), member("unlisted", "b", time.Hour, false),
		member("replaced", "c", time.Hour, true), member("replaced", "d", time.Hour, false),
		member("stolen", "e", time.Hour, true), member("expired", "f", -time.Hour, false), member("banned", "", 0, true),
		member(fleet.ShortLivedName("vanished", "g"), "g", time.Hour, false),
	}, now)
	got := fmt.Sprint(names(all, func(p Process) bool { return p.Joined }), names(all, func(p Process) bool { return !p.Joined }))
	if want := "[router/silent router/replaced router/unlisted] [router/hand]"; got != want {
		t.Errorf("joined and others: %s, want %s", got, want)
	}
}
