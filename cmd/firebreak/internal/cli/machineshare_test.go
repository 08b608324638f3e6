package cli_test

import (
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region"
)

func TestAShareBeforeTheStartOutlastsARestartOfTheNode(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	data := filepath.Join(t.TempDir(), "data")
	startNode := func() *worker {
		n := f.Node("iad", "w1", func(c *region.Config) { c.Data = data })
		return &worker{t: t, socket: n.Socket, stop: n.Stop}
	}
	w := startNode()
	conn, err := grpc.NewClient("unix://"+w.socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	node := regionpb.NewRegionServiceClient(conn)
	names := []string{machineadmin.OfContainer("web", "0123456789abcdef")}
	if err := machineadmin.SetShare(t.Context(), node, names, 0); exit.Code(err) == 0 {
		t.Error("the node has accepted the share 0")
	}
	if err := machineadmin.SetShare(t.Context(), node, names, 2.5); err != nil {
		t.Fatal(err)
	}
	w.says("list --ended", 0, "web.w1.iad", "not-started", "2.5%")

	w.stop()
	w = startNode()
	stopDaemon := f.runDaemon(w, "0123456789ab")
	w.says("list --json", 0, `"routable":true`, `"share":2.5`)
	stopDaemon()
	f.runDaemon(w, "later")
	if got := run(t, "", "machine", "list", "--json", "--socket", w.socket); !strings.Contains(got.out, "later") || strings.Contains(got.out, "share") {
		t.Errorf("a later container of that name: %v", got)
	}
}

func TestAShareFindsTheWorkerAndIsShownWithItsUndo(t *testing.T) {
	s := newServed(t, "iad")
	iad := s.workers["iad"]
	iad.says("publish old --app web --address 10.0.0.1 --port 80", 0)
	iad.says("publish new --app web --address 10.0.0.2 --port 80", 0)
	me := s.person()
	me.sees(func(o outcome) bool { return strings.Contains(o.out, "2 of 2 machines") }, "explain", "web")
	me.sees(reaches("iad-1"), "status", "-o", "json")

	limited := me.acts(ok, "machine", "share", "5%", "new")
	wantText(t, limited, 0, "new gets at most 5% of its region's traffic")
	const undo = "To give machines their full share: firebreak machine share 100% new\n"
	iad.says("list", 0, "MAX SHARE", "5%", undo)
	wantText(t, me.runs("machine", "get", "new"), 0, "MAX SHARE", undo)
	explained := me.sees(func(o outcome) bool { return strings.Contains(o.out, "MAX SHARE") }, "explain", "web")
	wantText(t, explained, 0, undo)
	iad.says("share 5% new --json", 0, `"changed":0,"unchanged":1`, `"share":5`)
	wantText(t, me.runs(lastCommand(t, limited.out)...), 0, "new has no limit on its share")

	iad.says("share 5 new", exit.Usage, "such as 5%")
	iad.says("share NaN% new", exit.Usage, "from 0.001 to 100")
	iad.says("share 0% new", exit.Usage, "drain it")
	iad.says("share 5% wen", exit.NotFound, `"wen" does not run on worker`)
}
