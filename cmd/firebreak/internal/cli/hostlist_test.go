//go:build integration

package cli_test

import (
	"regexp"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

// newLastingFleet returns a fleet in which no certificate expires while its host is down.
func newLastingFleet(t *testing.T) *joinedFleet {
	if testing.Short() {
		t.Skip("starts a whole fleet, which takes too long for -short")
	}
	t.Parallel()
	f := newJoinedFleet(t)
	f.lengthenCertificates(f.authority)
	return f
}

// newToken returns the line that token create prints, and the token's id.
func (f *joinedFleet) newToken(flags string) (line, id string) {
	line = f.createToken(flags).out
	t, err := token.Parse(line)
	f.check(err)
	return line, t.Secret.ID()
}

// joinWorker starts a worker with a token, and returns the flag for its socket.
func (f *joinedFleet) joinWorker(line, name string) (socket string) {
	h := f.newHost("region", name)
	f.check(f.enroll(h, line))
	f.start(h)
	return f.sendEmptyList(h)
}

func hasLine(pattern string) func(outcome) bool {
	return func(o outcome) bool { return regexp.MustCompile("(?m)^" + pattern + "$").MatchString(o.out) }
}

func TestTheHostsOfATokenAreListedAndRevoked(t *testing.T) {
	f := newLastingFleet(t)
	line, id := f.newToken("--region iad")
	f.joinWorker(line, "w1")
	f.joinWorker(line, "w2")
	f.check(f.enroll(f.newHost("region", "idle"), line))
	f.sees(hasLine(`w2 +region +iad +`+f.hosts["w2"].grpc+` +test +`+id+` +20\S+Z +ready`), "host list")
	f.sees(hasLine(`idle +region +iad .*`+id+`.* (joining|unstarted)`), "host list --region iad")
	f.ends(exit.NotFound, "host list --region ida", "no region")
	f.ends(0, "host list -o json", `"roles"`, id)
	f.ends(0, "leave iad/idle", "iad/idle has left")
	f.sees(says("iad/idle has joined with token "+id, "iad/idle has left"), "events --since 1h")
	f.isCalmWith(4)

	got := f.ends(0, "token revoke "+id, "iad/w1", "iad/w2")
	if says("idle")(got) || says("r1")(got) {
		t.Errorf("token revoke names other hosts: %v", got)
	}
	remedy := commandAfter(t, got.err, "these hosts too: ")
	f.ends(exit.Failed, remedy, "last gateway", "--force")
	f.ends(exit.Failed, "leave w1 w2", "last gateway")
	f.ends(0, remedy+" --force", "revoked too", "iad/w1", "iad/w2")
	f.sees(hasLine(`w1 .* revoked\nw2 .* revoked`), "host list")
	f.ends(0, remedy, "no host")
}

func TestDeadHostsLeaveAlsoIfTheirWholeRegionIsGone(t *testing.T) {
	f := newLastingFleet(t)
	line, _ := f.newToken("--region iad")
	for _, name := range []string{"w1", "w2", "w3"} {
		f.joinWorker(line, name)
	}
	f.does("machine publish m1 --app web --address 192.0.2.1" + f.joinWorker(line, "w4"))
	f.sees(says("m1"), "machine list --node "+f.hosts["w1"].grpc)
	f.isCalmWith(6)
	f.hosts["w4"].stop()
	got := f.sees(says("permanently gone: firebreak leave iad/w4"), "status")
	f.ends(exit.Failed, "leave w4", "does not answer", "--allow-shrink")
	f.ends(0, commandAfter(t, got.out, "permanently gone: "), "1 machines were removed")
	f.isCalmWith(5)

	for _, name := range []string{"w1", "w2", "w3"} {
		f.hosts[name].stop()
	}
	f.sees(hasLine(`(w. .* unreachable\n){3}`), "host list")
	f.ends(exit.Unanswered, "leave w1 --force", "--allow-shrink --force")
	f.ends(0, "leave w1 --allow-shrink --force", "iad/w1 has left", "if one returns")
	successor := f.newHost("region", "new")
	successor.seed = f.hosts["w2"].gossip
	f.check(f.enroll(successor, line))
	f.start(successor)
	f.sees(hasLine(`new .* unready`), "host list")
	f.ends(exit.NotFound, "leave iad/w2 iad/w9 --allow-shrink --force")
	f.ends(0, "leave iad/w2 iad/w3 --allow-shrink --force", "iad/w2 has left", "iad/w3 has left")
	f.sees(hasLine(`HOST.*\nnew .* ready\n\z`), "host list --region iad")
}

func TestLeaveNamesTheTokensThatLoseTheirLastGlobalNode(t *testing.T) {
	f := newLastingFleet(t)
	line, early := f.newToken("--region iad")
	f.joinWorker(line, "w1")
	g2 := f.join("--role global", "g2")
	f.isCalmWith(4)
	atG2 := *f
	atG2.whom = []string{"--node", g2.grpc}
	_, late := atG2.newToken("--region iad")
	f.hosts["g1"].stop()
	f.awaitSilence("global/g1")
	for _, command := range []string{"leave global/g1", "token list"} {
		if got := f.does(command + " " + longTimeout); !says("no remaining global node: " + early + ". ")(got) {
			t.Errorf("%s must name %s, and not %s: %v", command, early, late, got)
		}
	}
}
