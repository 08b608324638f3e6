package query_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
)

func TestWatchResumesAfterARestartOfTheNode(t *testing.T) {
	node := fleettest.StartDatabase(t)
	node.Exec("INSERT INTO machines (id, app, port) VALUES ('m1', 'web', 80), ('m2', 'db', 1)")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var events []string
	lost := 0
	err := query.Watch(ctx, node.Client, query.WatchConfig{
		SQL: "SELECT id, port FROM machines WHERE app = ? ORDER BY id", Args: []string{"web"},
		Event: func(e query.Event) error {
			switch e.Event {
			case "opened", "synced":
			case "row":
				events = append(events, fmt.Sprint("row ", e.RowID, e.Cells.Texts()))
			default:
				events = append(events, fmt.Sprintf("change %d: %s %d %v", *e.Change, e.Event, e.RowID, e.Cells.Texts()))
			}
			switch {
			case e.Event == "synced" && lost == 0:
				node.Exec("INSERT INTO machines (id, app) VALUES ('m3', 'web')")
			case e.Event == "insert":
				node.Stop()
			case e.Event == "delete":
				node.Exec("UPDATE machines SET port = 5 WHERE id = 'm3'")
			case e.Event == "update":
				cancel()
			}
			return nil
		},
		Note: func(string, ...any) {
			lost++
			if lost == 1 {
				node.Start()
				node.Exec("DELETE FROM machines WHERE id = 'm1'")
			}
		},
	})
	got := strings.Join(events, ", ")
	want := "row 1 [m1 80], change 1: insert 2 [m3 NULL], change 2: delete 1 [m1 80], change 3: update 2 [m3 5]"
	if err != nil || lost == 0 || got != want {
		t.Errorf("%s after %d losses, %v\nwant %s", got, lost, err, want)
	}
}
