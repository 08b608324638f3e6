package tokenadmin

import (
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func TestAnOperatorSignsAgainOnlyWhatAnOperatorHasSigned(t *testing.T) {
	ca := certtest.New(t, "acme")
	operator := ca.Source(identity.ID{Role: identity.Operator, Name: "me"})
	global := ca.Source(identity.ID{Role: identity.Global, Name: "g1"})
	router := func(name string) identity.Holder {
		return identity.Holder{ID: identity.ID{Fleet: "acme", Role: identity.Router, Name: name}}
	}
	proof := func(name string, by *identity.Source) *issuerpb.Signed {
		s, err := signed.Revoke(router(name), by)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	got := revokedByOperators(operator, []Member{
		{Holder: router("genuine"), Revoked: true, proof: proof("genuine", operator)},
		{Holder: router("unproved"), Revoked: true},
		{Holder: router("forged"), Revoked: true, proof: proof("forged", global)},
		{Holder: router("borrowed"), Revoked: true, proof: proof("genuine", operator)},
	})
	if len(got) != 1 || got[0] != router("genuine") {
		t.Errorf("it would sign %v", got)
	}
}

func TestARevocationDoesNotNameTheTokenOfAReplacedHost(t *testing.T) {
	tokens := []Token{{ID: "old", State: stateActive}, {ID: "new", State: stateActive}}
	s := subject{members: []Member{{Token: "old", Revoked: true}, {Token: "new"}}}
	if got := s.activeTokens(tokens); !slices.Equal(got, []string{"new"}) {
		t.Errorf("tokens %q, want only that of the host that has the name now", got)
	}
	s.members = s.members[:1]
	if got := s.activeTokens(tokens); !slices.Equal(got, []string{"old"}) {
		t.Errorf("a repeated revocation names the tokens %q", got)
	}
}
