package e2e

import (
	"context"
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// A change of schema in one region, and what is written to its tables, does
// nothing in another: no schema work, no row, no record withheld.
func TestSchemaOfARegionStaysInIt(t *testing.T) {
	w := newWorld(t, 2, "iad", "fra")
	iad, fra := w.Plan().In("iad"), w.Plan().In("fra")
	before := map[devfleet.Node]string{}
	for _, n := range w.Plan().Of(devfleet.Region) {
		w.until(n.String()+" answers", func(ctx context.Context) error {
			st, err := w.Region(n).SchemaStatus(ctx, &regionv1.SchemaStatusRequest{})
			before[n] = st.GetReceived() + " " + st.GetEffect()
			return err
		})
	}
	files := []*regionv1.SchemaFile{{Name: "a.sql", Sql: "CREATE TABLE notes (k TEXT NOT NULL PRIMARY KEY, n INTEGER);"}}
	w.until("the table is there", func(ctx context.Context) error {
		_, err := w.Region(iad[0]).ApplySchema(ctx, &regionv1.ApplySchemaRequest{Files: files})
		return err
	})
	for i := range 10 {
		w.until("a row is written", func(ctx context.Context) error {
			_, err := w.Region(iad[0]).Exec(ctx, &regionv1.ExecRequest{Statements: []*regionv1.Statement{{Sql: fmt.Sprintf("INSERT OR REPLACE INTO notes VALUES ('k%d', %d)", i, i)}}})
			return err
		})
	}
	count := func(ctx context.Context, node devfleet.Node) (rows string, err error) {
		stream, err := w.Region(node).Query(ctx, &regionv1.QueryRequest{Sql: "SELECT count(*) FROM notes"})
		for err == nil {
			var res *regionv1.QueryResponse
			if res, err = stream.Recv(); err == nil && len(res.GetRows()) > 0 {
				return fmt.Sprint(res.GetRows()[0].GetValues()[0].GetInteger()), nil
			}
		}
		return "", err
	}
	for _, node := range iad { // the positive control
		w.until("all rows of the new table at "+node.String(), func(ctx context.Context) error {
			if n, err := count(ctx, node); err != nil || n != "10" {
				return fmt.Errorf("%s rows: %w", n, err)
			}
			return nil
		})
	}
	for _, node := range fra {
		st, err := w.Region(node).SchemaStatus(t.Context(), &regionv1.SchemaStatusRequest{})
		if err != nil {
			t.Fatal(err)
		}
		if got := st.GetReceived() + " " + st.GetEffect(); got != before[node] || st.GetWithheld() != 0 || len(st.GetPending()) != 0 {
			t.Errorf("%s: schema %s, was %s; %d withheld, pending %v", node, got, before[node], st.GetWithheld(), st.GetPending())
		}
		if n, err := count(t.Context(), node); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s knows the table of another region: %s rows, %v", node, n, err)
		}
	}
}
