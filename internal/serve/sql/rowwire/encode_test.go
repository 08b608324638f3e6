package rowwire

import (
	"bytes"
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestRowsAreEncodedAsByTheGeneratedCode(t *testing.T) {
	row := []record.Value{{}, record.Of(0.0), record.Of(-1.5), record.Of(math.Inf(1))}
	for _, n := range []int64{0, -1, 127, 128, math.MinInt64, math.MaxInt64} {
		row = append(row, record.Of(n))
	}
	for _, n := range []int{0, 1, 125, 126, 127, 128, 1 << 14} {
		data := strings.Repeat("\xff", n)
		row = append(row, record.Of(data), record.Value{Type: record.Blob, Data: data})
	}
	for n := range len(row) + 1 {
		want, err := proto.Marshal(&regionv1.QueryResponse{Rows: []*clusterv1.Row{sqlvalue.ToRow(row[:n])}})
		if got := Append(nil, row[:n]); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%d values: got %x, want %x (%v)", n, got, want, err)
		}
	}
}
