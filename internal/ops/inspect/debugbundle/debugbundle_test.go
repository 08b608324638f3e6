package debugbundle_test

import (
	"errors"
	"path/filepath"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/debugbundle"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

// sender is a process that sends a log in two parts, and a file that no process of ours has.
type sender struct {
	adminpb.UnimplementedAdminServiceServer
}

func (sender) Debug(_ *adminpb.DebugRequest, s grpc.ServerStreamingServer[adminpb.DebugResponse]) error {
	return errors.Join(
		s.Send(&adminpb.DebugResponse{File: "log.txt", Part: []byte("one ")}),
		s.Send(&adminpb.DebugResponse{File: "../other.txt", Part: []byte("x")}),
		s.Send(&adminpb.DebugResponse{File: "log.txt", Part: []byte("two")}),
	)
}

// The tests of 'firebreak run' cover the files of real processes.
func TestAProcessThatIsDownHidesNoOther(t *testing.T) {
	f := fleettest.New(t)
	node := f.Serve(identity.ID{Role: identity.Node, Region: "iad", Name: "w1"}, func(s grpc.ServiceRegistrar) {
		adminpb.RegisterAdminServiceServer(s, sender{})
	})
	c := f.Client(identity.Operator, client.Settings{Node: node, Router: []string{fleettest.Nowhere(t)}})
	path := filepath.Join(t.TempDir(), "report.tar.gz")
	got, err := debugbundle.Write(t.Context(), c, path, "test")
	if err != nil || got.Processes != 1 || len(got.Failed) != 1 || exit.Code(got.Err()) != exit.Partial {
		t.Errorf("%+v, %v", got, err)
	}
	if got.Files != 3 {
		t.Errorf("%d files, want about.json, status.json and log.txt", got.Files)
	}
	if _, err := debugbundle.Write(t.Context(), c, path, "test"); exit.Code(err) != exit.Usage {
		t.Errorf("over a file: %v", err)
	}
}
