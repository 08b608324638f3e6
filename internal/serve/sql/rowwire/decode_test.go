package rowwire

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

type valueList []record.Value

func (l *valueList) add(row []record.Value) error {
	*l = append(*l, row...)
	return nil
}

func FuzzRowsDecodeAsInGeneratedCode(f *testing.F) {
	row := sqlvalue.ToRow([]record.Value{{}, record.Int(-1), record.Of(0.5), record.Of("a\xff"), record.Of([]byte{})})
	for _, columns := range []int{4, 5} {
		message, err := proto.Marshal(&regionv1.QueryResponse{Columns: make([]string, columns), Rows: []*clusterv1.Row{row, row}, End: &regionv1.QueryEnd{Rows: 2}})
		if err != nil {
			f.Fatal(err)
		}
		f.Add(message)
		f.Add(message[:20])
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		var got, want valueList
		end, err := (&Decoder{Add: got.add}).decode(message)
		var resp regionv1.QueryResponse
		if proto.Unmarshal(message, &resp) != nil {
			return
		}
		fits := true
		for _, row := range resp.GetRows() {
			fits = fits && len(row.GetValues()) == len(resp.GetColumns())
			want = append(want, sqlvalue.FromRow(row)...)
		}
		if fits != (err == nil) || fits && (!slices.Equal(got, want) || !proto.Equal(end, resp.GetEnd())) {
			t.Errorf("decoded %v, %v, %v from %v", got, end, err, &resp)
		}
	})
}
