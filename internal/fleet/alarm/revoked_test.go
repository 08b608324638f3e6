package alarm_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

const createToken = "firebreak token create --region ams"

// atSocket returns a node that a command asks on its host, and the peer that it misses.
func atSocket() (node, peer alarm.Process) {
	node = readyNode("w2")
	node.Joined = true
	node.Socket = true
	node.Address = "/run/node.sock"
	node.Reach = alarm.Answered
	node.Report.Ready = false
	peer = slowNode("w1")
	peer.Peers = alarm.Dead
	return node, peer
}

func TestARevokedNodeDoesNotBlameItsPeer(t *testing.T) {
	node, peer := atSocket()
	missed := alarm.BlameRefusal(alarm.Lines(findAfter(nil, node, peer)), node)
	node.Report.Alarms.Raise(alarm.CertificateRevoked, nil)
	learned := alarm.BlameRefusal(alarm.Lines(findAfter(nil, node, peer)), node)
	for want, lines := range map[string][]alarm.Alarm{"Certificate refused: ams/w2.": missed, "Certificate revoked: ams/w2.": learned} {
		if got := alarm.Headline(lines, nil); got != want || len(lines[0].Effects) != 2 || !strings.Contains(lines[0].What, createToken) {
			t.Errorf("got %q, want %q: %+v", got, want, lines)
		}
		for _, effect := range lines[0].Effects {
			if effect.Danger != "" {
				t.Errorf("%s offers to remove a peer: %s", want, effect.Danger)
			}
		}
	}
}

func TestARevokedNodeThatIsStoppedIsNotToldToStart(t *testing.T) {
	node := downNode("w2")
	node.Joined = true
	node.LockedOut = true
	got := findAfter(nil, routerWith(), readyNode("w1"), node)
	wantRoots(t, got, "Process revoked: ams/w2")
	if strings.Contains(got[0].What, "Start the process") || !strings.Contains(got[0].What, createToken) {
		t.Error(got[0].What)
	}
}
