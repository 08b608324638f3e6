package region_test

import "testing"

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
