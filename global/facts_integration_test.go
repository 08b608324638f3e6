//go:build integration

package global_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/testkit/diskfault"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

func TestANodeWithAFullDiskServesAgainOnlyWhenItHasCaughtUp(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	disk := diskfault.MountTmpfs(t, filepath.Join(w.dir, "g2"))
	good := w.start("g1")
	full := w.start("g2", good.Addresses().Gossip)
	w.addRegion(good, "iad")
	g := w.report(good, "iad", "iad-1", nil)
	g.presence(g.record("web", 1, nowMs()))
	w.wantClass([]*running{full}, "web", "iad", 1)
	follower := w.router(full)
	follower.until(synced)

	free, err := disk.Fill()
	if err != nil {
		t.Fatal(err)
	}
	var records []appreport.Record
	for i := range 300 {
		records = append(records, g.record(fmt.Sprint("app-", i), 1, nowMs()))
	}
	g.presence(records...)
	w.wantStatus(full, "it says that it cannot write", func(s *globalv1.StatusResponse) bool {
		return !s.GetServing() && s.GetFacts().GetDisk().GetWriteError() != "" && slices.Contains(s.GetAlarmKinds(), "disk")
	})
	_ = follower.stream.Send(&globalv1.WatchRequest{Token: 1}) // the watch may have ended already
	for err == nil {
		_, err = follower.stream.Recv()
	}
	if !strings.Contains(err.Error(), "cannot write") {
		t.Errorf("the router's watch ends with %v", err)
	}

	if err := free(); err != nil {
		t.Fatal(err)
	}
	w.wantStatus(full, "it serves again", (*globalv1.StatusResponse).GetServing)
	if class, err := w.lookup(full, "app-299", "iad"); class != 1 {
		t.Errorf("it serves without the last app: %v", err)
	}
}

func TestTheLastNodeGoesOnServingWhenAllDisksAreFull(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	disk1 := diskfault.MountTmpfs(t, filepath.Join(w.dir, "g1"))
	disk2 := diskfault.MountTmpfs(t, filepath.Join(w.dir, "g2"))
	g1 := w.start("g1")
	g2 := w.start("g2", g1.Addresses().Gossip)
	w.wantStatus(g1, "g1 serves", (*globalv1.StatusResponse).GetServing)
	w.wantStatus(g2, "g2 serves", (*globalv1.StatusResponse).GetServing)

	if _, err := disk2.Fill(); err != nil {
		t.Fatal(err)
	}
	w.wantStatus(g2, "g2 stops serving", func(s *globalv1.StatusResponse) bool { return !s.GetServing() })
	if _, err := disk1.Fill(); err != nil {
		t.Fatal(err)
	}
	var since int64 // when g1 first said that it cannot write
	w.wantStatus(g1, "g1 cannot write for two seconds", func(s *globalv1.StatusResponse) bool {
		if !s.GetServing() {
			t.Fatalf("g1 does not serve: %s", s.GetNotServingBecause())
		}
		if since == 0 && s.GetFacts().GetDisk().GetWriteError() != "" {
			since = nowMs()
		}
		return since > 0 && nowMs()-since > 2000
	})
}
