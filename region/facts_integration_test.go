//go:build integration

package region_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/diskfault"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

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
