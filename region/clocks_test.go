package region_test

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func (n *node) exec(sql string) error {
	_, err := n.daemon.Exec(minute(n.t), &regionv1.ExecRequest{Statements: []*regionv1.Statement{{Sql: sql}}}, grpc.WaitForReady(true))
	return err
}

func (n *node) alarmed(about string) bool {
	return strings.Contains(strings.Join(n.status().GetAlarms(), "\n"), about)
}

func (c *cluster) flags() {
	c.t.Helper()
	c.schema = filepath.Join(c.dir, "schema")
	err := os.MkdirAll(c.schema, 0o700)
	if err == nil {
		err = os.WriteFile(filepath.Join(c.schema, "a.sql"), []byte("CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY, v TEXT)"), 0o600)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// flag returns the value of the flag x at a node.
func (n *node) flag() string {
	rows, _, err := n.query("SELECT v FROM flags WHERE name = 'x'")
	if err != nil || len(rows) != 1 {
		return ""
	}
	return rows[0][0]
}

// set writes the flag x at a node and waits until all others show the value.
func (n *node) set(v string) {
	n.t.Helper()
	if err := n.exec("INSERT INTO flags VALUES ('x', '" + v + "') ON CONFLICT (name) DO UPDATE SET v = excluded.v"); err != nil {
		n.t.Fatalf("%s writes %q: %v", n.name, v, err)
	}
	for _, o := range n.nodes {
		eventually(n.t, o.name+" shows what "+n.name+" wrote", func() bool { return o.flag() == v })
	}
}

// A node whose clock is a year ahead raises an alarm and writes like all others. The
// next write wins, whichever node makes it; no operator has to reset anything.
func TestNextWriteWinsOverANodeAYearAhead(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.flags()
	var skew atomic.Int64
	skew.Store(int64(365 * 24 * time.Hour))
	c.now = map[string]func() time.Time{"w1": func() time.Time { return time.Now().Add(time.Duration(skew.Load())) }}
	bad := c.start("w1")
	c.seeds = []string{bad.addr.Gossip}
	bad.set("from the future")
	for _, name := range []string{"w2", "w3", "w4"} {
		c.start(name)
	}
	c.together()
	eventually(t, "it has an alarm", func() bool { return bad.alarmed("ahead of the median of 3 peers") })
	other := c.nodes["w2"]
	other.set("by another")
	bad.set("from the future again")
	bad.publish(mach("m1", "web"))
	eventually(t, "its owned rows go to others", func() bool { return has(other, "m1") })

	skew.Store(0)
	bad.set("from now")
	other.set("by another again")
	for _, n := range c.nodes {
		eventually(t, n.name+" withholds nothing and has no alarm of clocks", func() bool {
			return n.status().GetWithheld() == 0 && !n.alarmed("clock")
		})
	}
}

// A node starts with its data whatever time its host's clock shows. Other nodes accept
// its writes to its own rows and to shared ones.
func TestNodeThatBootsInAnotherDecadeGoesOn(t *testing.T) {
	t.Parallel()
	for name, wrong := range map[string]time.Time{"1970": time.Unix(60, 0), "four years ahead": time.Now().AddDate(4, 0, 0)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			c.flags()
			var skew atomic.Int64
			c.now = map[string]func() time.Time{"w1": func() time.Time { return time.Now().Add(time.Duration(skew.Load())) }}
			bad := c.start("w1")
			c.seeds = []string{bad.addr.Gossip}
			other := c.start("w2")
			c.together()
			bad.publish(mach("m1", "web"))
			bad.set("right")
			eventually(t, "the neighbour has the machine", func() bool { return has(other, "m1") })

			bad.stop()
			skew.Store(int64(time.Until(wrong)))
			bad = c.start("w1")
			if v := bad.flag(); v != "right" || !has(bad, "m1") {
				t.Errorf("reads after the start: %q", v)
			}
			bad.publish(mach("m2", "web"))
			bad.set("from another decade")
			other.set("by the neighbour")
			eventually(t, "the neighbour has what the node wrote", func() bool { return has(other, "m2") })
			c.together()

			skew.Store(0)
			bad.stop()
			bad = c.start("w1")
			bad.publish(mach("m3", "web"))
			bad.set("right again")
			eventually(t, "the neighbour has all that came after", func() bool { return has(other, "m3") })
			c.together()
		})
	}
}
