package router_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// The fake gateways lack the call.
func TestTheHistoryOfAnAppInARegionThatRefusesIsAGap(t *testing.T) {
	_, b := fleetOfTwo(t, "")
	eventually(t, "a gap in iad, and the remedy", func() bool {
		_, got := b.get("/api/v1/apps/web/history")
		want := fmt.Sprintf("[map[gaps:[map[from_unix_ms:%v to_unix_ms:%v]] periods:[] region:iad]]", got["from_unix_ms"], got["to_unix_ms"])
		return fmt.Sprint(got["regions"]) == want && got["complete"] == false && strings.Contains(fmt.Sprint(got["coverage"]), "upgrade Firebreak there")
	})
	for _, path := range []string{"Web/history", "web/history?hours=169", "web/history?from=x"} {
		if code, _ := b.get("/api/v1/apps/" + path); code != http.StatusBadRequest {
			t.Errorf("%s: status %d", path, code)
		}
	}
}
