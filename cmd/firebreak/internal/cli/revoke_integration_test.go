//go:build integration

package cli_test

import (
	"regexp"
	"strings"
	"testing"

	names "github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
)

// holder returns the fleet as seen by the holder of another certificate.
func (f *joinedFleet) holder(files identity.Files) *joinedFleet {
	other := *f
	other.operator = files
	return &other
}

func (f *joinedFleet) newOperator(name string) *joinedFleet {
	return f.holder(f.install(identity.ID{Role: identity.Operator, Name: name}, f.t.TempDir()))
}

// invite makes a reader who can read.
func (f *joinedFleet) invite(name string) *joinedFleet {
	h := f.newHost("edge", name+identity.ReaderSuffix)
	f.check(f.enroll(h, strings.Fields(f.does("access invite " + name).out)[3]))
	reader := f.holder(h.files())
	reader.sees(ok, "host list")
	return reader
}

var removal = regexp.MustCompile(`(?m)firebreak ((?:access revoke|revoke|leave) [\w/ -]+)$`)

// follow runs each command that an output offers to remove somebody, and those that these offer.
func (f *joinedFleet) follow(o outcome) {
	f.t.Helper()
	for _, m := range removal.FindAllStringSubmatch(o.err+o.out, -1) {
		if !strings.HasPrefix(m[1], "revoke operator/") { // a reader's revocation offers that in case there is one
			f.follow(f.does(m[1] + " " + longTimeout))
		}
	}
}

func isDenied(o outcome) bool { return o.code == exit.Denied }

// This test follows docs/runbooks/stolen-key.md.
func TestThePrintedCommandsEndTheAccessOfAStolenKey(t *testing.T) {
	f := newLastingFleet(t)
	own := f.join("--region iad", "w1")
	f.sendEmptyList(own)
	atOwn := " --node " + own.grpc
	bob := f.invite("bob")

	thief := f.newOperator("carol")
	planted := thief.join("--region iad --uses 1", "w9")
	f.does("machine publish m9 --app web --address 192.0.2.9" + f.sendEmptyList(planted))
	f.sees(says("m9"), "machine list"+atOwn)
	eve := thief.invite("eve")
	spare, _ := thief.newToken("--role edge")
	for range 101 { // 'token list' has only the newest 100 that are not active
		thief.does("token create --role edge --ttl 1ms --node " + f.hosts["g1"].grpc)
	}
	f.isCalmWith(4)

	f.ends(exit.NotFound, "revoke carl", "Did you mean carol?")
	typo := f.ends(0, "revoke operator/carl", "never seen")
	got := f.does(commandAfter(t, typo.err, "if you meant carol, run: "))
	t.Log(got)
	if says("w1")(got) || says("bob")(got) || says("warning")(got) {
		t.Errorf("it names others than the thief's: %v", got)
	}
	if f.enroll(f.newHost("edge", "late"), spare) == nil {
		t.Error("the thief's last token still admits a host")
	}
	f.follow(got)

	f.ends(0, "revoke carol", "already revoked; no host or reader")
	thief.sees(isDenied, "token list")
	eve.sees(isDenied, "host list")
	f.holder(planted.files()).sees(isDenied, "machine list"+atOwn)
	f.sees(func(o outcome) bool { return ok(o) && !says("m9")(o) }, "machine list"+atOwn)
	bob.sees(ok, "host list")
	f.sees(says("carol", "created token"), "events --since 7d")
	f.isCalmWith(3)
}

func TestAnOperatorsAutoscalingTokensNeedAChoice(t *testing.T) {
	f := newLastingFleet(t)
	for name, choice := range map[string]string{"ann": "need new ones: ", "bea": "no thief can have them: "} {
		operator := f.newOperator(name)
		group, id := operator.newToken("--role edge --short-lived")
		invitation := strings.Fields(operator.does("access invite guest-of-" + name).out)[3]
		if got := operator.ends(exit.Failed, "revoke operator/"+name+" --autoscaling-tokens end", "--force"); says("is revoked")(got) {
			t.Error(got)
		}
		refused := f.ends(exit.Failed, "revoke operator/"+name, "nothing was revoked", id)
		operator.does("token list")

		got := f.does(commandAfter(t, refused.err, choice))
		operator.sees(isDenied, "token list")
		keeps := name == "bea"
		h := f.newHost("edge", "of-"+name)
		key, err := renewal.OpenHostKey(h.files())
		f.check(err)
		h.name = names.ShortLivedName(h.name, identity.HostOf(key.PublicKey()))
		if admits := f.enroll(h, group) == nil; admits != keeps || says(id)(got) != keeps {
			t.Errorf("the group's token admits a host: %v, after %v", admits, got)
		}
		if f.enroll(f.newHost("edge", "guest-of-"+name+identity.ReaderSuffix), invitation) == nil {
			t.Errorf("the invitation of %s still works", name)
		}
		f.ends(0, "revoke operator/"+name, "already revoked")
	}
	f.ends(exit.Usage, "revoke operator/ann --autoscaling-tokens both", "end or keep")
}

func TestRevokeTakesAnyNameThatMeansOneThing(t *testing.T) {
	f := newLastingFleet(t)
	line, id := f.newToken("--role edge")
	f.check(f.enroll(f.newHost("edge", "bob"), line))
	f.join("--region iad", "w1")
	bob := f.invite("bob")
	dan := f.invite("dan")

	both := f.ends(exit.Usage, "revoke bob", "firebreak revoke edge/bob", "firebreak access revoke bob")
	if got := f.ends(0, "access list", "bob"); says("revoked")(got) {
		t.Errorf("an ambiguous name has revoked a reader: %v", got)
	}
	f.ends(0, "revoke "+line, "token "+id+" is revoked", "edge/bob")
	f.ends(0, "revoke "+id, "token "+id+" is revoked", "edge/bob")
	f.ends(exit.NotFound, "revoke 0123456789ab")
	f.ends(exit.Usage, "revoke dan --hosts", "only to a token")
	f.follow(both)
	bob.sees(isDenied, "host list")
	f.ends(0, "revoke "+id, "no host")
	f.ends(0, "revoke dan -o json", `"client/dan--reader"`)
	dan.sees(isDenied, "host list")

	f.sees(says("single-operator", "operator/me"), "status --risks")
	f.newOperator("alice").sees(says("Risks: "), "status")
	f.sees(func(o outcome) bool { return ok(o) && !says("single-operator")(o) && !says("operators")(o) }, "status --risks")
	f.ends(0, "revoke alice", "operator/alice is revoked; no host or reader")
	f.sees(says("single-operator"), "status --risks")
}

func TestReplaceLooksBeforeItLocksAHostOut(t *testing.T) {
	f := newLastingFleet(t)
	f.sendEmptyList(f.join("--region fra", "w1"))
	line, _ := f.newToken("--role edge --region fra")
	edge := f.newHost("edge", "lb")
	startEdge := func(line string) {
		f.check(f.enroll(edge, line))
		edge.settings = "home = 'fra'\n" + edge.settings
		f.start(edge)
		f.sees(hasLine(`lb +edge +fra .* ready`), "host list")
	}
	startEdge(line)

	namesake := f.newHost("edge", "lb-of-iad")
	namesake.name = "lb"
	err := f.enroll(namesake, f.does("token create --role edge --region iad").out)
	if err == nil || !strings.Contains(err.Error(), "--name lb-2") {
		t.Fatalf("got %v, want another name first", err)
	}
	replace := commandAfter(t, err.Error(), "a token from: ")
	f.ends(exit.Failed, replace, "edge/lb is running", "home fra", "--force")
	f.ends(exit.Failed, replace+" --region iad", "edge/lb is running", "home fra")
	f.ends(exit.Failed, replace+" --region fra --node "+f.hosts["g1"].grpc, "cannot tell", "--force")
	f.isCalmWith(4)

	f.ends(0, replace+" --region iad --force", "lb is revoked")
	got := f.sees(says("Edge revoked: lb"), "status")
	remedy := f.does(commandAfter(t, got.out, "on its host: ")).out
	edge.stop()
	startEdge(remedy)
	f.isCalmWith(4)

	edge.stop()
	f.sees(hasLine(`lb +edge +fra .* unreachable`), "host list")
	f.ends(exit.Failed, replace+" --region iad", "was last seen", "--region fra")
	f.ends(0, replace+" --region fra", "lb is revoked")

	f.hosts["w1"].stop() // no peer is left to report that
	f.sees(hasLine(`w1 +region +fra .* (unreachable|dead|stopped)`), "host list")
	f.ends(exit.Failed, "token create --region fra --replace w1", "last gateway")
}
