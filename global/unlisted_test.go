package global_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// Routers no longer know the region, so only global nodes can raise this alarm.
func TestNodesOfARemovedRegionThatRunAreAnAlarm(t *testing.T) {
	w := newWorld(t)
	g1 := w.start("g1")
	w.addRegion(g1, "fra")
	conn := w.operator(g1)
	op, directory := globalv1.NewOperatorServiceClient(conn), globalv1.NewDirectoryServiceClient(conn)
	kinds := func() string {
		s, err := directory.Status(t.Context(), &globalv1.StatusRequest{})
		if err != nil {
			t.Fatal(err)
		}
		i := slices.Index(s.GetAlarmKinds(), "region-removed")
		if i < 0 {
			return ""
		}
		return s.GetAlarms()[i]
	}
	if _, err := op.RemoveRegion(t.Context(), &globalv1.RemoveRegionRequest{Region: "fra"}); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "--force") {
		t.Errorf("removed without force, while it may only be down: %v", err)
	}
	if _, err := op.RemoveRegion(t.Context(), &globalv1.RemoveRegionRequest{Region: "fra", Force: true}); err != nil {
		t.Fatal(err)
	}
	if got := kinds(); got != "" {
		t.Errorf("an alarm before its nodes run: %s", got)
	}
	_ = w.report(g1, "fra", "fra-1", nil).ended()
	if got := kinds(); !strings.Contains(got, "Region fra was removed, but its nodes are still running") || !strings.Contains(got, "firebreak region add fra") {
		t.Errorf("the alarm is %q", got)
	}
	w.addRegion(g1, "fra")
	w.report(g1, "fra", "fra-1", nil)
	eventually(t, "the alarm ends once the region is back", func() error {
		if got := kinds(); got != "" {
			return errors.New(got)
		}
		return nil
	})
}
