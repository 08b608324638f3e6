package cli_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/killswitch"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

func TestWorkerEvict(t *testing.T) {
	f := newFleet(t)
	switches, err := killswitch.Open("", nil)
	if err != nil {
		t.Fatal(err)
	}
	addr := f.Serve(identity.ID{Role: identity.Node, Region: "iad", Name: "w1"}, func(s grpc.ServiceRegistrar) {
		adminpb.RegisterAdminServiceServer(s, adminport.NewService(adminport.Info{}, switches).WithWorkers(
			func(_ context.Context, worker, who string, shrink bool) (uint64, int, error) {
				switch {
				case worker != "w2":
					return 0, 0, fmt.Errorf("%w: %q", adminport.ErrNoWorker, worker)
				case who == "" || !shrink:
					return 0, 0, fmt.Errorf("%w: it has 3 machines", adminport.ErrInUse)
				}
				return 7, 3, nil
			}))
	})
	flags := append([]string{"--node", addr}, f.as(identity.Operator)...)
	for _, c := range []struct {
		command string
		code    int
		says    string
	}{
		{"worker evict w9", 3, "no such worker"},
		{"worker evict w2", 1, "it has 3 machines"},
		{"worker evict w2 --allow-shrink", 0, "w2 is evicted; 3 machines were removed with it"},
		{"worker evict w2 --allow-shrink -o json", 0, `"boot"`},
	} {
		out := run(t, "", words(c.command, flags...)...)
		if out.code != c.code || !strings.Contains(out.out+out.err, c.says) {
			t.Errorf("%s: %+v", c.command, out)
		}
	}
}
