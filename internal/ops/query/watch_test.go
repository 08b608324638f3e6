package query_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/fleettest"
	"github.com/firebreak-dev/firebreak/internal/ops/query"
)

func TestWatchResumesAfterARestartOfTheNode(t *testing.T) {
	node := fleettest.StartDatabase(t)
	node.Exec("INSERT INTO machines (id, app, port) VALUES ('m1', 'web', 80), ('m2', 'db', 1), ('m3', 'web', NULL)")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var events []string
	lost := 0
	err := query.Watch(ctx, node.Client, query.WatchConfig{
		SQL: "SELECT id, port FROM machines WHERE app = ? ORDER BY id", Args: []string{"web"},
		Event: func(e query.Event) error {
			if e.Event != "opened" {
				events = append(events, strings.Join(append([]string{e.Event}, e.Cells.Texts()...), " "))
			}
			switch {
			case e.Event == "synced" && lost == 0:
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
	got := strings.Join(slices.DeleteFunc(events, func(e string) bool { return e == "synced" }), ", ")
	if want := "row m1 80, row m3 NULL, delete m1 80, update m3 5"; err != nil || lost == 0 || got != want {
		t.Errorf("%s after %d losses, %v\nwant %s", got, lost, err, want)
	}
}
