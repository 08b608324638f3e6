package tokenadmin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

func TestANameMeansOneIdentityOrNone(t *testing.T) {
	id := func(path string) identity.ID {
		id, err := identity.Parse("spiffe://acme/" + path)
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	joined := func(path, host string, revoked bool) Member {
		return Member{Holder: identity.NewHolder(id(path), host), Revoked: revoked}
	}
	members := []Member{
		joined("region/iad/node/w1", "old", true), joined("region/iad/node/w1", "new", false),
		joined("region/iad/node/twin", "a", false), joined("region/ams/node/twin", "b", false),
		joined("region/edge/node/x", "c", false), joined("client/x", "d", false), joined("region/edge/node/y", "e", false),
		joined("region/iad/node/back", "f", false), joined("operator/bob", "", true),
	}
	roster := []statussurvey.Entry{
		{ID: id("region/iad/node/hand"), Answers: true},
		{ID: id("region/iad/node/back"), Answers: true}, // it has joined, and now runs with a certificate made by hand
		{ID: id("region/iad/node/fresh"), Answers: true, Joined: true},
		{ID: id("region/iad/node/lost"), Joined: true}, // together with all global disks
	}
	for _, c := range []struct {
		text  string
		force bool
		want  string // the path and the hosts to revoke, or the exit code and a part of the error
	}{
		{"w1", false, `iad/w1 ["new"]`},
		{"iad/w1", false, `iad/w1 ["new"]`},
		{"twin", false, "2 ams/twin, iad/twin"},
		{"ams/twin", false, `ams/twin ["b"]`},
		{"edge/x", false, "2 region/edge/x, spiffe://acme/client/x"},
		{"region/edge/x", false, `region/edge/x ["c"]`},
		{"spiffe://acme/client/x", false, `edge/x ["d"]`},
		{"edge/y", false, `region/edge/y ["e"]`},
		{"hand", true, "3 write iad/hand"},
		{"iad/hand", false, `iad/hand [""]`},
		{"back", false, `iad/back ["f"]`},
		{"iad/back", false, `iad/back ["f" ""]`},
		{"iad/fresh", false, "3 try again"},
		{"iad/lost", false, "iad/lost []"},
		{"nobody", true, "3 no host has joined"},
		{"ida/w1", false, "3 did you mean iad/w1?"},
		{"region/iad", false, "3 iad is a region"},
		{"ida/w1", true, `ida/w1 [""]`},
		{"edge/nobody", false, "3 --force"},
		{"client/prometheus", false, `client/prometheus [""]`},
		{"operator/bob", false, `operator/bob []`},
		{"spiffe://other/operator/bob", false, "2 want NAME"},
		{"iad/", false, "2 "},
	} {
		var s subject
		p, err := parsePattern("acme", c.text)
		if err == nil {
			var named []Member
			for _, m := range members {
				if m.ID.Name == p.name {
					named = append(named, m)
				}
			}
			s, err = p.resolve(named, roster, c.force)
		}
		if code, part, _ := strings.Cut(c.want, " "); err != nil {
			if code != fmt.Sprint(exit.Code(err)) || !strings.Contains(err.Error(), part) {
				t.Errorf("%s: exit %d, %v; want %s", c.text, exit.Code(err), err, c.want)
			}
			continue
		}
		hosts := []string{}
		for _, h := range s.holders() {
			hosts = append(hosts, h.Host)
		}
		if got := fmt.Sprintf("%s %q", s.path, hosts); got != c.want {
			t.Errorf("%s: %s, want %s", c.text, got, c.want)
		}
	}
}

func TestTokensThatGiveMoreAwayAreMoreLimited(t *testing.T) {
	for order, want := range map[*Order]string{
		{Role: config.RoleRegion}:                    "1h 0",
		{Role: config.RoleEdge}:                      "1h 0",
		{Role: config.RoleRouter}:                    "1h 1",
		{Role: config.RoleGlobal}:                    "1h 1",
		{Role: config.RoleRegion, Replace: "w1"}:     "1h 1",
		{Role: config.RoleRouter, Uses: new(uint32)}: "1h 0",
	} {
		r := order.request()
		if got := fmt.Sprintf("%dh %d", r.GetTtlMs()/3600_000, r.GetMaxUses()); got != want {
			t.Errorf("%+v: %s, want %s", order, got, want)
		}
	}
}

func TestAGlobalNodeCannotAddACommandToTheLine(t *testing.T) {
	text := token.Token{
		Fleet: "acme", Role: config.RoleEdge, Globals: []string{"g1:7501"}, Pins: []string{strings.Repeat("ab", identity.FingerprintBytes)},
	}.Text()
	if !isPlainToken(text) || isPlainToken(text+"; date") || isPlainToken("date; "+text) {
		t.Error("want only the token itself to pass")
	}
}
