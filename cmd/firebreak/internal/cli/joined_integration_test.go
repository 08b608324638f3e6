//go:build integration

package cli_test

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/access/authority"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
)

// Certificates last one minute in these tests, and status must be calm all the same.

func TestHostsJoinAreReplacedAndLeave(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a whole fleet, which takes too long for -short")
	}
	t.Parallel()
	f := newJoinedFleet(t)
	first := f.createToken("--region iad")
	if !regexp.MustCompile(`^firebreak join fb1_\w+\n$`).MatchString(first.out) || !says("region iad is new", "any number of hosts")(first) {
		t.Errorf("token create: %v", first)
	}
	secret := strings.Fields(first.out)[2]
	if got := f.ends(0, "token revoke "+first.out, "is revoked"); says(secret)(got) {
		t.Errorf("token revoke repeats the token: %v", got)
	}
	late := f.enroll(f.newHost("region", "late"), first.out)
	f.ends(0, commandAfter(t, fmt.Sprint(late), "revoked: create a new token with: "), "to region iad")
	f.ends(0, "token list", "revoked", "1 of 1")

	for _, name := range []string{"w1", "w2", "w3"} {
		f.sendEmptyList(f.join("--region iad", name))
	}
	w2 := f.hosts["w2"].grpc
	f.join("--role edge", "w2")
	r2 := f.join("--role router", "r2")
	f.isCalmWith(7)
	f.ends(0, "status -v", "With all global nodes down, the fleet would keep running for")
	f.ends(exit.Usage, "revoke w2", "edge/w2, iad/w2")
	f.ends(exit.NotFound, "revoke w9")
	f.ends(exit.NotFound, "revoke ida/w2")
	f.ends(exit.Failed, "leave g1", "last global node", "--force")

	// The remedy of "name in use" needs --force while the old host runs, and can be repeated. The old host is refused.
	successor := f.newHost("region", "w3-new")
	successor.name = "w3"
	err := f.enroll(successor, f.does("token create --region iad").out)
	if err == nil {
		t.Fatal("two hosts have joined as w3")
	}
	remedy := commandAfter(t, err.Error(), "a token from: ")
	f.ends(exit.Failed, remedy, "iad/w3 is running at "+f.hosts["w3"].grpc, "--force")
	f.ends(0, remedy+" --force", "w3 is revoked")
	f.check(f.enroll(successor, f.ends(0, remedy, "one host named w3").out))
	got := f.sees(says("Revoked process still running: iad/w3", "permanently gone: "), "status")
	f.ends(0, commandAfter(t, got.out, "permanently gone: "), "iad/w3 has left")

	// A worker that runs leaves only once its machines may go with it.
	f.does("machine publish m1 --app web --address 10.0.0.1 --socket " + filepath.Join(f.hosts["w1"].dir, "s"))
	f.sees(says("m1"), "machine list --node "+w2)
	f.ends(exit.Failed, "leave w1", "1 machines", "--allow-shrink", "they go down there without iad/w1: web")
	f.ends(exit.Failed, "leave w1 --wait 1s", "is draining", "1 machines")
	f.ends(0, "leave w1 --allow-shrink", "iad/w1 has left; 1 machines were removed with it", "to revoke it: firebreak revoke", "still runs")
	f.ends(0, "leave w1", "iad/w1 has left")
	f.ends(exit.Failed, "leave iad/w2", "last gateway")

	f.ends(0, "revoke edge/w2", "edge/w2 is revoked", "firebreak leave edge/w2")
	f.ends(0, "leave edge/w2")
	f.whom[1] += "," + r2.grpc
	f.ends(0, "leave r1", "router/r1 has left")
	f.whom[1] = r2.grpc
	f.isCalmWith(3)

	f.ends(exit.Failed, "revoke operator/me", "your own name")
	f.ends(0, "revoke operator/alice", "permanently", "CHECK THE SPELLING")
	alice := *f
	alice.operator = f.install(identity.ID{Role: identity.Operator, Name: "alice"}, t.TempDir())
	alice.sees(func(o outcome) bool { return o.code == exit.Denied }, "region list")
	if got := f.sees(says("revoked operator/alice", "created token"), "events --since 1h"); says("fb1_")(got) {
		t.Errorf("the history has a token: %v", got)
	}
}

// The second router misses the commands, and no other router is left to tell it.
func TestARouterThatWasDownLearnsWhichHostsHaveLeft(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a whole fleet, which takes too long for -short")
	}
	t.Parallel()
	f := newJoinedFleet(t)
	f.lengthenCertificates(f.authority) // so that no certificate expires while its host is down
	f.sendEmptyList(f.join("--region iad", "w1"))
	f.join("--role edge", "e1")
	f.join("--role router", "r3")
	r1 := f.hosts["r1"]
	r2 := f.join("--role router", "r2")
	f.whom[1] = r2.grpc
	f.isCalmWith(6)
	fleettest.Eventually(t, "r2 has saved its roster", func() bool {
		saved, _ := os.ReadFile(filepath.Join(r2.dir, "data", "roster.json"))
		return strings.Contains(string(saved), `"e1"`) && strings.Contains(string(saved), `"r3"`)
	})
	r2.stop()

	f.whom[1] = r1.grpc
	f.does("revoke e1")
	f.does("leave e1")
	f.does("leave r3")
	r1.stop()
	f.start(r2)
	f.whom[1] = r2.grpc
	f.awaitAuthority(func(s authority.Status) bool {
		return slices.ContainsFunc(s.Processes, func(p authority.Process) bool { return p.Name == "router/r1" && !p.Answers })
	})
	f.does("leave r1 " + longTimeout)
	f.isCalmWith(3)

	successor := f.join("--role edge", "e1")
	f.isCalmWith(4)
	successor.stop()
	f.sees(says("Edge disconnected: e1"), "status")
}

// The stolen node keeps running, and is the first that the router lists.
func TestTheAuthorityIsReplacedAfterAGlobalNodeWasStolen(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a whole fleet, which takes too long for -short")
	}
	t.Parallel()
	f := newJoinedFleet(t)
	f.join("--role global", "g2")
	w1 := f.join("--region iad", "w1")
	f.sendEmptyList(w1)
	edge := f.join("--role edge", "e1")
	f.isCalmWith(5)
	got := f.ends(0, "revoke g1", "global/g1 is revoked")
	if says("only global/g1 itself")(got) || says("receive no revocations")(got) || !says("has the fleet's issuing key")(got) {
		t.Errorf("revoke: %v", got)
	}

	f.ends(0, "revoke g1 --hand-made", "manually issued certificate for spiffe://acme/global/node/g1")
	f.ends(0, "revoke operator/gone", "is revoked")

	old, next := f.authority, filepath.Join(f.Dir, "next")
	f.does("tls init --fleet acme --dir " + next)
	f.ends(exit.Failed, "authority use "+next, "firebreak authority add")
	f.ends(exit.Failed, "authority add "+next+" --dir "+next, "does not trust")
	edge.stop()
	f.ends(exit.Partial, "authority add "+next+" --dir "+old+" --wait 3s", "waiting for", "edge/e1")
	f.ends(exit.Failed, "authority use "+next, "no answer from edge/e1")
	f.start(edge)
	f.ends(0, "authority add "+next+" --dir "+old, "trusted by the 4 processes")
	f.ends(exit.Failed, "authority remove "+old+" --dir "+next, "firebreak authority use")
	f.ends(0, "authority use "+next, "4 processes have renewed")
	refused := f.ends(exit.Failed, "authority remove "+old+" --dir "+next+" --force", "your own certificate")
	f.does(commandAfter(t, refused.err, "first run: "))
	for range 2 {
		f.ends(0, "authority remove "+old+" --dir "+next, "4 processes that joined with a token no longer trust it")
	}
	f.ends(0, "authority status", "4 of 4", "issues, your certificate", "for 1m0s")
	for _, path := range []string{f.operator.CA, w1.files().CA, edge.files().CA} {
		trusted, err := identity.ReadCerts(path)
		if err != nil || slices.ContainsFunc(trusted, func(c *x509.Certificate) bool { return c.Equal(f.CA.Certificate()) }) {
			t.Errorf("%s still has the old authority (%v)", path, err)
		}
	}
	f.ends(0, "leave g1", "global/g1 has left")
	f.isCalmWith(4)
	late := f.join("--role edge", "e2")
	fleettest.Eventually(t, "a new host knows a revocation that was signed under the old authority", func() bool {
		learned, _ := renewal.ReadLearned(late.files())
		return slices.ContainsFunc(learned.Revoked, func(r renewal.Revoked) bool { return r.Identity == "spiffe://acme/operator/gone" })
	})

	f.lengthenCertificates(next) // so that no certificate expires without a global node
	f.hosts["g2"].stop()
	if got := f.sees(says("NO GLOBAL NODE ANSWERS. The fleet can keep running for"), "status"); !strings.Contains(strings.ToLower(strings.SplitN(got.out, "\n", 2)[0]), "global") {
		t.Errorf("the first line does not name the global nodes: %v", got)
	}
}

func TestAWorkerThatLeftByNameJoinsAgainWithoutADrain(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a whole fleet, which takes too long for -short")
	}
	t.Parallel()
	f := newJoinedFleet(t)
	f.sendEmptyList(f.join("--region iad", "w1"))
	w2 := f.join("--region iad", "w2")
	socket := f.sendEmptyList(w2)
	f.isCalmWith(4)
	f.ends(exit.NotFound, "leave fra/w2", "did you mean iad/w2?")
	f.ends(exit.NotFound, "token create --region ida --replace w2", "To replace iad/w2, correct --region")
	f.ends(exit.Usage, "token create --region ida --replace iad/w2", "which is for ida/NAME")
	f.does("machine publish m1 --app web --address 10.0.0.1" + socket)
	f.sees(says("1 of 1 machines"), "explain web")
	f.ends(0, "leave w2 --allow-shrink", "iad/w2 has left")

	w2.stop()
	f.check(f.enroll(w2, f.ends(0, "token create --region iad --replace iad/w2", "one host named w2").out))
	f.start(w2)
	f.sees(reaches("w2"), "status -o json"+socket)
	f.does("machine reconcile -f - --allow-shrink " + longTimeout + socket)
	f.does("machine publish m2 --app api --address 10.0.0.2" + socket)
	if got := f.sees(says("m2"), "explain api"); says("being drained")(got) {
		t.Errorf("the drain has outlived the leave: %v", got)
	}
}
