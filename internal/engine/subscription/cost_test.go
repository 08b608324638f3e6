package subscription_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/subscription"
	"github.com/firebreak-dev/firebreak/region/table"
)

var viewQueries = []string{
	"SELECT worker, id, state FROM fleet_current",
	"SELECT c.*, h.status FROM fleet_current c JOIN fleet_health h USING (worker, id)",
	"SELECT c.worker, c.id, h.status FROM fleet_current AS c LEFT JOIN fleet_health AS h ON h.worker = c.worker AND h.id = c.id WHERE c.state <> 'starting'",
	"SELECT c.id, status FROM fleet_current c LEFT JOIN fleet_health USING (id)",
	"SELECT * FROM fleet_current c, fleet_health h WHERE h.id = c.id",
	"SELECT h.id, c.app FROM fleet_health h LEFT JOIN fleet_current c USING (worker, id)",
}

func fillMachines(n *node, count int) {
	var writes []write
	for i := range count {
		id := fmt.Sprint("m", i)
		writes = append(writes, machine("w1", id, "web", "started", 1), health("w1", id, "passing"))
	}
	for batch := range slices.Chunk(writes, 1000) {
		apply(n.t, n.db, batch...)
	}
}

func TestTheWritesOfALiveRegionRunNoWholeQuery(t *testing.T) {
	n := newRegionNode(t)
	p := newRegionPeer(t, "w2")
	fillMachines(n, 10)
	apply(t, n.db, worker("w1", `{"firebreak":{"term":1,"current":true}}`))
	n.quiet()
	var readers []*reader
	for _, sql := range viewQueries {
		readers = append(readers, n.watch(sql))
	}
	removed := func(w write) write {
		w.remove = true
		return w
	}
	for _, step := range []struct {
		name    string
		write   write
		checked bool
	}{
		{"a probe", write{table: table.Probe, row: []any{"w2", 7}}, false},
		{"a new worker", worker("w2", `{"free":8}`), false},
		{"its capacity", worker("w2", `{"free":7}`), false},
		{"a replica's capacity", worker("w1", `{"firebreak":{"term":1,"current":false},"free":3}`), false},
		{"a machine stops", machine("w1", "m1", "web", "stopping", 1), true},
		{"a check fails", health("w1", "m2", "failing"), true},
		{"a check is removed", removed(health("w1", "m2", "")), true},
		{"a move begins", machine("w2", "m3", "web", "starting", 2), true},
		{"the move ends", machine("w2", "m3", "web", "started", 2), true},
		{"the moved machine is deleted", removed(machine("w2", "m3", "", "", 0)), true},
		{"a machine is deleted", removed(machine("w1", "m4", "", "", 0)), true},
	} {
		looks := subscription.Looks(n.e)
		if step.write.row[0] == "w2" {
			apply(t, p.db, step.write)
			p.sendTo(t, n)
		} else {
			apply(t, n.db, step.write)
		}
		n.quiet()
		if got := int(subscription.Reruns(n.e)); got != len(readers) {
			t.Fatalf("%s: %d whole runs, want only the first of each watch", step.name, got)
		}
		if checked := subscription.Looks(n.e) > looks; checked != step.checked {
			t.Errorf("%s: rows were checked: %v", step.name, checked)
		}
		for i, r := range readers {
			if !r.isFresh(viewQueries[i]) {
				t.Errorf("%s: %s has %v", step.name, viewQueries[i], r.rows)
			}
		}
	}
}

// SQLite's plan for a check must search an index of each table, however many rows changed.
func TestAChangeOfTheViewScansNoTable(t *testing.T) {
	n := newRegionNode(t)
	for _, sql := range viewQueries {
		for _, check := range subscription.CheckQueries(n.watch(sql).w) {
			for _, row := range n.query("EXPLAIN QUERY PLAN "+check.SQL, make([]any, check.Parameters)...) {
				step := row[3].Data
				words := strings.Fields(step)
				isLarge := len(words) > 1 && slices.Contains([]string{"m", "c", "h", "fleet_health", "main.fleet_machines", "main.fleet_health"}, words[1])
				isOwnersMin := strings.HasSuffix(step, "USING PRIMARY KEY") && words[0] == "SEARCH"
				if isLarge && !isOwnersMin && !strings.Contains(step, "PRIMARY KEY (worker=? AND id=?)") {
					t.Errorf("%s\n%s", check.SQL, step)
				}
			}
		}
	}
}

func TestAWatchOfOneAppIgnoresTheMachinesOfOthers(t *testing.T) {
	n := newRegionNode(t)
	n.watch("SELECT c.id FROM fleet_current c LEFT JOIN fleet_health h USING (worker, id) WHERE app = ? AND (status IS NULL OR status = 'passing')", "db")
	looks := subscription.Looks(n.e)
	apply(t, n.db, machine("w1", "m1", "web", "started", 1))
	n.quiet()
	if got := subscription.Looks(n.e) - looks; got != 0 {
		t.Errorf("%v checks", got)
	}
}

func TestAWatchOfATableDoesNotWaitForJoins(t *testing.T) {
	n := newRegionNode(t)
	plain := n.watch("SELECT id FROM fleet_machines")
	for _, sql := range viewQueries {
		if subscription.ShareAQueue(plain.w, n.watch(sql).w) {
			t.Errorf("it waits for %s", sql)
		}
	}
}

func TestAWatchNamesTheTablesThatRunItWhole(t *testing.T) {
	n := newRegionNode(t)
	for sql, want := range map[string]string{
		"SELECT id FROM fleet_machines":                                                  "",
		"SELECT id, team FROM fleet_machines LEFT JOIN apps ON name = app":               "",
		"SELECT id, team FROM fleet_machines JOIN apps ON app LIKE name":                 "",
		"SELECT id, team FROM fleet_machines LEFT JOIN apps ON app LIKE name":            "apps",
		"SELECT id, team FROM fleet_machines LEFT JOIN apps ON size = app":               "apps",
		"SELECT id, team FROM fleet_machines RIGHT JOIN apps ON name = app":              "apps fleet_machines",
		"SELECT c.id, value FROM fleet_current c, json_each(addresses)":                  "fleet_workers",
		"SELECT name, id FROM apps LEFT JOIN fleet_current ON name = app":                "fleet_machines fleet_workers",
		"SELECT count(*) FROM fleet_current":                                             "fleet_machines fleet_workers",
		"SELECT id FROM fleet_machines WHERE app IN (SELECT name FROM apps)":             "apps fleet_machines",
		"SELECT id, status FROM fleet_current LEFT JOIN fleet_health USING (worker, id)": "fleet_workers",
	} {
		if got := strings.Join(n.watch(sql).w.RerunTables(), " "); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestAChangeThatReachesTooManyRowsRunsTheWholeQuery(t *testing.T) {
	n := newRegionNode(t)
	fillMachines(n, 300)
	n.quiet()
	const sql = "SELECT id, team FROM fleet_current LEFT JOIN apps ON name = app"
	r := n.watch(sql)
	n.exec("INSERT INTO apps (name, team) VALUES ('web', 'red')")
	n.quiet()
	if got := subscription.Reruns(n.e); got != 2 || !r.isFresh(sql) {
		t.Errorf("%v whole runs, want 2; told %v", got, r.rows)
	}
}

func TestTheMemoryOfAJoinIsCountedDownToNothing(t *testing.T) {
	n := newRegionNode(t)
	for _, sql := range viewQueries {
		n.watch(sql)
	}
	fillMachines(n, 20)
	n.quiet()
	for i := range 20 {
		id := fmt.Sprint("m", i)
		apply(t, n.db, write{table.Machines, 2, []any{"w1", id}, true}, write{table.Health, 2, []any{"w1", id}, true})
	}
	n.quiet()
	if got := subscription.WatchedBytes(n.e); got != 0 {
		t.Errorf("%d bytes without rows", got)
	}
}
