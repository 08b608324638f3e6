package cli

import (
	"context"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
)

// isSelect distinguishes a SELECT from the name of an app, which contains no
// white space.
func isSelect(arg string) bool { return strings.ContainsAny(strings.TrimSpace(arg), " \t\r\n") }

// watchSelect prints the rows of a SELECT on one node, and then their changes.
func watchSelect(ctx context.Context, e *env, sql string, args []string, once bool) error {
	return query.Watch(ctx, e.client, query.WatchConfig{
		SQL: sql, Args: args, Once: once, Note: e.note,
		Event: func(ev query.Event) error { return e.print(ev, e.line("%s", printable.Text(queryEventText(ev)))) },
	})
}

// queryEventText formats an event for people.
func queryEventText(ev query.Event) string {
	row := strings.Join(ev.Cells.Texts(), " | ")
	switch ev.Event {
	case "opened":
		return "= " + strings.Join(ev.Columns, " | ")
	case "row", "insert":
		return "+ " + row
	case "update":
		return "~ " + row
	case "delete":
		return "- " + row
	case "resync":
		return "= resync, all rows follow again: " + ev.Reason
	}
	return "= " + ev.Event
}

const watchSelectJSON = `
For a SELECT:
event | the type of event. Each type is listed with the keys that it has:
 | opened (id, columns, rerun_tables): the watch begins
 | row (row_id, cells): a current row
 | synced (change): all current rows were sent
 | insert, update, delete (change, row_id, cells)
 | resync (reason): all rows are sent again
id, columns, cells, reason |
rerun_tables | tables in which a change can run the whole query again, after a pause; missing if there are none
row_id | identifies a row across events
change | sequence number of the change; it increases, and may have gaps
`
