package grpcapi

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// A row of maximum size gets a message of its own. Together with others it would exceed
// gRPC's limit.
func TestLargeRowTravelsAlone(t *testing.T) {
	a := &queryAnswer{out: make(chan *regionv1.QueryResponse, 10)}
	const large = 4<<20 - 4096
	for _, size := range []int{bytesPerMessage / 2, large, 10} {
		if err := a.row(nil, store.Row{record.Of(strings.Repeat("x", size))}); err != nil {
			t.Fatal(err)
		}
	}
	if err := a.finish(&regionv1.QueryEnd{}); err != nil {
		t.Fatal(err)
	}
	close(a.out)
	rows := 0
	for msg := range a.out {
		if rows += len(msg.Rows); proto.Size(msg) >= 4<<20 {
			t.Errorf("a message of %d bytes", proto.Size(msg))
		}
	}
	if rows != 3 {
		t.Errorf("%d rows of 3", rows)
	}
}
