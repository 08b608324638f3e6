package expiry

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

type fixedPeers []mesh.Peer

func (p fixedPeers) Peers() []mesh.Peer { return p }

func (fixedPeers) Ask(context.Context, record.Node, []byte) ([]byte, error) {
	return nil, mesh.ErrNoPeer
}

func open(file string, peers ...mesh.Peer) *Tracker {
	return Open(Config{
		File: file, Mesh: fixedPeers(peers), OnLast: func() {}, RunsAllApps: func() bool { return false },
		Logger: slog.New(slog.DiscardHandler),
	})
}

func TestAHostStaysExpiredOverARestartUnlessTheFileIsDamaged(t *testing.T) {
	file := filepath.Join(t.TempDir(), "expiry.json")
	tracker := open(file)
	tracker.core.Step(time.Second, []Absent{{Name: "h", Stopped: true}}, nil)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := tracker.save(ended); err != nil || !open(file).Expired("h") {
		t.Errorf("the restart forgot the expiry: %v", err)
	}
	if err := os.Truncate(file, 30); err != nil || open(file).Expired("h") {
		t.Errorf("half a file counts: %v", err)
	}
}

func TestANewcomerThatLacksAnAppHasReplacedNobody(t *testing.T) {
	tracker := open("")
	tracker.apply(&regionv1.ReportContactRequest{Replaced: new(true)})
	if tracker.IsLast() {
		t.Error("it lacks an app, and has stopped waiting")
	}
	tracker.cfg.RunsAllApps = func() bool { return true }
	tracker.apply(&regionv1.ReportContactRequest{Replaced: new(false)})
	if tracker.IsLast() {
		t.Error("the router says that nobody is replaced, and it has stopped waiting")
	}
	tracker.apply(&regionv1.ReportContactRequest{Replaced: new(true)})
	if !tracker.IsLast() {
		t.Error("it runs all apps, and still waits")
	}
}

func FuzzNoMessageExpiresALiveHost(f *testing.F) {
	f.Add([]byte(`{"live":{"ns":9000000000000000000},"absent":{"ns":-1}}`))
	f.Add([]byte(`["absent"]`))
	f.Add([]byte("\x08\x05\x12\x04live"))
	f.Fuzz(func(t *testing.T, data []byte) {
		tracker := open("")
		tracker.core.Step(time.Second, []Absent{{Name: "absent"}}, nil)
		_, _ = tracker.AnswerContact(t.Context(), "peer", data)
		_, _ = tracker.AnswerSilence(t.Context(), "peer", data)
		theirs, _ := decodeSilences(data)
		tracker.core.Adopt(theirs)
		if tracker.Expired("live") {
			t.Error("a live host has expired")
		}
	})
}
