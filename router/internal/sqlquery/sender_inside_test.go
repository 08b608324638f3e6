package sqlquery

import (
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestAMessageHasLimitedRowsOfOneRegion(t *testing.T) {
	var got []string
	sender := querySender{deliver: func(m *routerv1.QueryResponse) error {
		got = append(got, fmt.Sprintf("%s: %d rows, total %d", m.GetRegion(), len(m.GetRows()), m.GetEnd().GetRows()))
		return nil
	}}
	sp := spool.InMemory()
	defer sp.Close()
	send := func(region string, count int) {
		t.Helper()
		rows := sp.NewRows()
		for range count {
			if err := rows.Add([]record.Value{{}}); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(rows.Finish(), sender.send(region, rows)); err != nil {
			t.Fatal(err)
		}
	}
	send("ams", 501)
	send("iad", 2)
	if err := sender.end(&routerv1.QueryEnd{}); err != nil {
		t.Fatal(err)
	}
	want := []string{"ams: 500 rows, total 0", "ams: 1 rows, total 0", "iad: 2 rows, total 503"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("messages (-want +got):\n%s", diff)
	}
}
