package watch_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

// behindALargeChange returns a client that has not read a change of 2,000 machines in some apps. Machine z
// is in the last app, and was the last to change.
func behindALargeChange(t *testing.T, apps int) (n *node, c *client, z table.Machine) {
	n = start(t, &memstore.Disk{})
	c = n.watch()
	for i := range apps {
		c.add(app(uint64(i+1), fmt.Sprint("app", i)))
		c.until(synced)
	}
	var machines []table.Machine
	for i := range 1999 {
		machines = append(machines, mach(fmt.Sprint("m", i), fmt.Sprint("app", i*apps/2000)))
	}
	z = mach("z", fmt.Sprint("app", apps-1))
	for part := range slices.Chunk(append(machines, z), 500) {
		n.put(part...)
		synctest.Wait()
	}
	return n, c, z
}

func isZ(ev *regionv1.WatchResponse) bool { return ev.GetMachine().GetId() == "z" }

func TestASmallChangeOvertakesALargeOneInOtherApps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c, z := behindALargeChange(t, 100)
		z.State = claim.Stopping
		n.put(z)
		ahead, _ := c.until(isZ)
		if len(ahead) > 300 || !slices.Contains(ahead, "+m1998") {
			t.Errorf("%d machines were ahead of the stop, want one round and those of its app", len(ahead))
		}
	})
}

func TestAFailureOvertakesALargeChangeInItsApp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c, _ := behindALargeChange(t, 1)
		n.write(func(tx store.Tx) error {
			return tx.Put(table.Health, table.HealthRow{Worker: "w1", ID: "z", Status: claim.Failing}.Row())
		})
		ahead, _ := c.until(isZ)
		if len(ahead) > 512 {
			t.Errorf("%d machines were ahead of the failure, want two rounds at most", len(ahead))
		}
		for range 2000 - len(ahead) {
			c.next() // nothing is lost
		}
	})
}
