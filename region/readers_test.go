package region_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/apphint"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/ownquery"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// beginQuery reads the first message of an answer, and no more.
func beginQuery(ctx context.Context, c regionv1.RegionServiceClient, sql string, timeoutMs int64) error {
	stream, err := c.Query(ctx, &regionv1.QueryRequest{Sql: sql, TimeoutMs: timeoutMs})
	if err == nil {
		_, err = stream.Recv()
	}
	return err
}

func TestRoutersGetTwoReadersAndTheirLookupsNeedNone(t *testing.T) {
	const endless = "SELECT zeroblob(1000) FROM generate_series(1, 1000000)" // holds its reader while nobody reads
	n := newCluster(t).start("a")
	first := n.dial(identity.ID{Role: identity.Router, Name: "r1"})
	second := n.dial(identity.ID{Role: identity.Router, Name: "r2"})
	local := n.dial(identity.ID{Role: identity.Client, Name: "app" + identity.ReaderSuffix})
	// The node ends each query after 5 s, so a stalled machine may need another round.
	eventually(t, "two readers for routers, two for others, and an answer to a lookup", func() bool {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for _, c := range []regionv1.RegionServiceClient{first, second, local, local} {
			if beginQuery(ctx, c, endless, 0) != nil {
				return false
			}
		}
		if beginQuery(ownquery.Mark(ctx), first, "SELECT 1", 0) != nil || beginQuery(ownquery.Mark(ctx), local, "SELECT 1", 50) == nil {
			return false
		}
		err := beginQuery(ctx, first, "SELECT 1", 50)
		return status.Code(err) == codes.ResourceExhausted && strings.Contains(err.Error(), "try again later")
	})
	eventually(t, "an answer to a later try", func() bool { return beginQuery(t.Context(), first, "SELECT 1", 0) == nil })
}

func TestAHintSparesTheRowsOfOtherAppsAndHidesNoNewOne(t *testing.T) {
	n := newCluster(t).start("a")
	n.publish(mach("other", "db"))
	sql := "SELECT id FROM " + apphint.Comment([]fleet.App{"web", "web"}) + `"fleet_current" AS t`
	const machines = 20
	for i := range machines {
		n.publish(mach(fmt.Sprint("m", i), "web"))
		if rows, _, err := n.query(sql + " WHERE app = 'web'"); len(rows) != i+1 {
			t.Fatalf("after %d writes: %v, %v", i+1, rows, err)
		}
	}
	eventually(t, "only the rows of web", func() bool {
		rows, _, _ := n.query(sql)
		return len(rows) == machines
	})
}
