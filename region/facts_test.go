package region_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/lab/store/diskfault"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestANodeReportsItsPeersAndNoCrashAfterAStop(t *testing.T) {
	c := newCluster(t, "w1", "w2")
	w1 := c.nodes["w1"]
	hears := func(n uint32) func() bool {
		return func() bool { return w1.status().GetFacts().GetGossip().GetHeard() == n }
	}
	eventually(t, "w1 hears w2", hears(1))
	c.nodes["w2"].stop()
	eventually(t, "w1 hears nobody", hears(0))
	if f := c.start("w2").status().GetFacts(); f.GetCrashes() != 0 || f.GetGossip().GetAddress() != c.nodes["w2"].addr.Gossip || f.GetCertificate().GetLacksHost() != "" {
		t.Errorf("facts of w2: %v", f)
	}
	if deaths := w1.status().GetFacts().GetGossip().GetDeaths(); len(deaths) > 0 {
		t.Errorf("deaths after an announced restart: %v", deaths)
	}
}

func TestARefusedWriteIsInTheFactsAtOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	disk := diskfault.MountTmpfs(t, filepath.Join(c.dir, "w1"))
	n := c.start("w1")
	n.publish(mach("m1", "web"))
	free, err := disk.Fill()
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; err == nil; i++ { // until the log has used the space that it had reserved
		m := mach(fmt.Sprint("more-", i), "web")
		m.Metadata = fmt.Sprintf(`{"text": "%s"}`, strings.Repeat("x", 4000))
		_, err = n.daemon.Publish(minute(t), &regionv1.PublishRequest{Machines: []*regionv1.Machine{m}})
	}
	if s := n.status(); s.GetFacts().GetDisk().GetWriteError() == "" || !slices.Contains(s.GetAlarmKinds(), "disk") {
		t.Errorf("after %v: %v", err, s)
	}
	if err := free(); err != nil {
		t.Fatal(err)
	}
	n.publish(mach("m2", "web"))
	eventually(t, "the alarm ends", func() bool { return n.status().GetFacts().GetDisk().GetWriteError() == "" })
}
