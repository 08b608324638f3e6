package run

import (
	"log/slog"
	"net"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
)

// The first start of a new version may take minutes. Meanwhile, systemd is
// asked regularly for more time.
func TestLongStartAsksForMoreTime(t *testing.T) {
	path := filepath.Join(shortdir.New(t), "notify")
	t.Setenv("NOTIFY_SOCKET", path)
	systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	synctest.Test(t, func(*testing.T) {
		withLongStart(slog.New(slog.DiscardHandler), func() { time.Sleep(2*time.Minute - time.Second) })
	})
	b := make([]byte, 256)
	for range 6 { // one message every 20 s
		if err := systemd.SetReadDeadline(time.Now().Add(time.Second)); err != nil {
			t.Fatal(err)
		}
		if n, err := systemd.Read(b); err != nil || string(b[:n]) != startExtra {
			t.Fatalf("systemd was told %q, %v", b[:n], err)
		}
	}
}
