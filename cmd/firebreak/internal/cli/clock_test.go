package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/killswitch"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

// The command was needed in older releases. Scripts that still call it must not
// fail.
func TestClockResetSaysThatThereIsNothingToDo(t *testing.T) {
	f := newFleet(t)
	switches, err := killswitch.Open("", nil)
	if err != nil {
		t.Fatal(err)
	}
	addr := f.Serve(identity.ID{Fleet: "acme", Role: identity.Node, Region: "iad", Name: "w1"}, func(s grpc.ServiceRegistrar) {
		adminpb.RegisterAdminServiceServer(s, adminport.NewService(adminport.Info{}, switches).WithClock(func() record.Incarnation { return record.Incarnation{Node: "w1", Boot: 7, Bits: 1} }))
	})
	flags := append([]string{"--node", addr}, f.as(identity.Operator)...)
	if out := run(t, "", words("clock reset", flags...)...); out.code != 0 || !strings.Contains(out.out, "nothing to reset") {
		t.Errorf("%+v", out)
	}
	out := run(t, "", words("clock reset -o json", flags...)...)
	var got struct {
		VoidAfter int64   `json:"void_after_unix_ms"`
		Again     *uint64 `json:"again"`
	}
	if err := json.Unmarshal([]byte(out.out), &got); err != nil || out.code != 0 || got.VoidAfter == 0 || got.Again == nil || *got.Again != 0 {
		t.Errorf("as JSON: %+v, %v", out, err)
	}
}
