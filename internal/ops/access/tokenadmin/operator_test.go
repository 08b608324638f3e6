package tokenadmin

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
)

var today = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func memberAt(t *testing.T, path, token string, admittedBy ...string) Member {
	h, err := identity.ParseHolder("spiffe://acme/"+path, strings.Repeat("ab", identity.FingerprintBytes))
	if err != nil {
		t.Fatal(err)
	}
	return Member{Holder: h, Token: token, AdmittedBy: admittedBy, Expires: today.Add(time.Hour)}
}

func TestATraceNamesEverybodyWhomAnOperatorMayHaveAdmitted(t *testing.T) {
	hidden := memberAt(t, "global/node/hidden", "unlisted", "carol")
	hidden.Revoked = true
	expired := memberAt(t, "client/expired", "spent", "carol")
	expired.Expires = today.Add(-time.Hour)
	members := []Member{
		memberAt(t, "global/node/first", ""), hidden, expired,
		memberAt(t, "region/iad/node/own", "mine", "me"),
		memberAt(t, "region/iad/node/rejoined", "mine", "carol", "me"),
		memberAt(t, "client/eve--reader", "unlisted", "carol"),
		memberAt(t, "router/without-use", "spent"),
		memberAt(t, "client/unknown", "unlisted"),
	}
	tokens := []Token{{ID: "spent", CreatedBy: "carol", State: "used"}, {ID: "mine", CreatedBy: "me"}}
	operators := []string{"carol", "me"}

	got := trace("carol", operators, tokens, members, today)
	var commands []string
	for _, a := range got.Admitted {
		commands = append(commands, a.Command)
	}
	want := [][]string{
		{"firebreak revoke router/without-use", "firebreak access revoke eve", "firebreak revoke iad/rejoined"},
		{"global/hidden"}, {"edge/unknown"}, {},
	}
	if diff := cmp.Diff(want, [][]string{commands, got.KeyHolders, got.Untraced, got.Similar}); diff != "" || !got.Seen {
		t.Errorf("seen: %v (-want +got):\n%s", got.Seen, diff)
	}
	if typo := trace("carl", operators, tokens, members, today); typo.Seen || !cmp.Equal(typo.Similar, []string{"carol"}) {
		t.Errorf("a misspelt name: %+v", typo)
	}
}

func TestABareNameMeansOneKindOrNothingIsRevoked(t *testing.T) {
	gone := memberAt(t, "region/iad/node/carol", "")
	gone.Revoked = true
	for _, c := range []struct {
		name    string
		members []Member
		roster  []statussurvey.Entry
		want    any // a Target, or a part of the error
	}{
		{name: "w1", members: []Member{memberAt(t, "region/iad/node/w1", "")}, want: Target{KindCertificate, "w1", nil}},
		{name: "carol", want: Target{KindCertificate, "operator/carol", nil}},
		{name: "carl", want: Target{KindCertificate, "carl", []string{"carol"}}},
		{name: "invited", want: Target{KindReader, "invited", nil}},
		{name: "eve", members: []Member{memberAt(t, "client/eve--reader", "")}, want: Target{KindReader, "eve", nil}},
		{name: "0123456789ab", want: Target{KindToken, "0123456789ab", nil}},
		{name: "ffffffffffff", want: Target{KindToken, "ffffffffffff", nil}},
		{name: "ffffffffffff", members: []Member{memberAt(t, "client/ffffffffffff", "")}, want: Target{KindCertificate, "ffffffffffff", nil}},
		{name: "0123456789ab", members: []Member{memberAt(t, "client/0123456789ab", "")}, want: "revoke edge/0123456789ab\n  firebreak token revoke 0123456789ab"},
		{name: "carol", members: []Member{gone}, want: "revoke iad/carol\n  firebreak revoke operator/carol"},
		{name: "carol", roster: []statussurvey.Entry{{ID: gone.ID}}, want: "revoke iad/carol\n  firebreak revoke operator/carol"},
		{name: "carol", members: []Member{memberAt(t, "client/carol--reader", "")}, want: "revoke operator/carol\n  firebreak access revoke carol"},
	} {
		tokens := []Token{{ID: "0123456789ab", Role: RoleReader, Name: "invited"}}
		got, err := namesakes{c.name, c.members, tokens, []string{"carol"}, c.roster}.choose()
		if part, ok := c.want.(string); ok && !strings.Contains(fmt.Sprint(err), part) || !ok && !cmp.Equal(c.want, any(got)) {
			t.Errorf("%s: got %+v, %v; want %v", c.name, got, err, c.want)
		}
	}
}
