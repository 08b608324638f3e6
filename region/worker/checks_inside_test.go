package worker

import (
	"net/netip"
	"testing"

	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// A typo in the path is the usual cause of a 404.
func TestAFailedCheckNamesThePathThatItAsked(t *testing.T) {
	target := netip.MustParseAddrPort("192.0.2.1:80")
	for kind, want := range map[check.Kind]string{check.HTTP: "192.0.2.1:80/helth", check.GRPC: "192.0.2.1:80"} {
		if got := (probe{check: check.Check{Kind: kind, Path: "/helth"}, target: target}).place(); got != want {
			t.Errorf("%v: got %q, want %q", kind, got, want)
		}
	}
}
