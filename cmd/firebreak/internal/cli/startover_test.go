//go:build integration

package cli_test

import (
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

func TestARegionWhoseHostsAreGoneStartsOverByThePrintedCommand(t *testing.T) {
	f := newLastingFleet(t)
	line, _ := f.newToken("--region iad")
	f.joinWorker(line, "w1")
	f.does("machine publish m1 --app web --address 192.0.2.1" + f.joinWorker(line, "w2"))
	f.isCalmWith(4)
	f.hosts["w2"].stop()
	f.ends(exit.Failed, "region start-over iad", "may still be running")
	f.hosts["w1"].stop()
	f.awaitSilence("iad/w1", "iad/w2")
	f.ends(exit.Failed, "region start-over iad "+longTimeout, "first join a new one")

	h := f.newHost("region", "new")
	h.seed = f.hosts["w1"].gossip
	f.check(f.enroll(h, line))
	f.start(h)
	socket := " --socket " + filepath.Join(h.dir, "s")
	got := f.sees(says("Only new hosts are running"), "status")
	f.ends(0, commandAfter(t, got.out, "If they are permanently gone: "), "iad/w1 has left", "iad/w2 has left")
	f.isCalmWith(3)
	f.does("machine publish m2 --app api --address 192.0.2.2" + socket)
	f.sees(says("1 of 1 machines of api"), "explain api")
}
