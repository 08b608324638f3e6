package cli_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
)

func TestAnOperatorRenewsAsStatusSays(t *testing.T) {
	f := &operated{fleet: newFleet(t)}
	f.check(f.CA.Save(filepath.Join(f.Dir, "authority")))
	me := identity.ID{Fleet: "acme", Role: identity.Operator, Name: "me"}
	cert, key, err := f.CA.IssueBetween(me, nil, time.Now().Add(-time.Hour), time.Now().Add(10*time.Minute))
	f.check(err)
	f.operator, err = f.CA.Install(filepath.Join(f.Dir, "operator"), "operator", cert, key)
	f.check(err)
	g, _ := f.Global("g1")
	f.whom = []string{"--node", g.GRPC}
	f.does(commandAfter(t, f.sees(says("Certificate expires: this command"), "status").out, "Renew the certificate: "))
	f.sees(ok, "status")
}

func TestAGlobalNodeThatLacksACallIsToBeUpgraded(t *testing.T) {
	f := newFleet(t)
	flags := append(f.as(identity.Operator), "--node", f.global(&fakeGlobal{}))
	for _, line := range []string{"token list", "revoke w1", "leave w1", "authority status"} {
		if got := run(t, "", words(line, flags...)...); got.code != exit.Failed || !says("upgrade Firebreak there")(got) {
			t.Errorf("%s: %v", line, got)
		}
	}
}

func TestTokenCommandsRefuseBadInputAndRepeatNoSecret(t *testing.T) {
	flags := append(newFleet(t).as(identity.Operator), "--node", fleettest.Nowhere(t))
	for line, want := range map[string]string{
		"token create":                                    "use --region",
		"token create --role edge --region IAD!":          "IAD!",
		"token create --role router --region iad":         "not both",
		"token create --region IAD!":                      "IAD!",
		"token create --region iad --replace w1 --uses 2": "omit --uses",
		"token revoke fb1_secretsecret":                   "truncated",
		"token revoke secretsecretsecret more":            "neither a token nor a token id",
		"revoke firebreak join fb1_secretsecret":          "truncated",
		"revoke a/b/c/d":                                  "want NAME",
	} {
		if got := run(t, "", words(line, flags...)...); got.code != exit.Usage || !says(want)(got) || says("secretsecret")(got) {
			t.Errorf("%s: %v", line, got)
		}
	}
}
