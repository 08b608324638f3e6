package ownstatus

import (
	"testing"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestAnEdgeThatReportsARenewalIsNoExpiringCaller(t *testing.T) {
	callers := []*clusterv1.Caller{
		{Role: "client", Name: "renewed", NotAfterUnixMs: 1}, {Role: "client", Name: "old", NotAfterUnixMs: 1}, {Role: "operator", Name: "renewed", NotAfterUnixMs: 1},
	}
	got := withoutRenewed(callers, []*routerv1.EdgeReport{{Name: "renewed", CertificateEndsUnixMs: 2}, {Name: "old", CertificateEndsUnixMs: 1}})
	if len(got) != 2 || got[0].GetName() != "old" || got[1].GetRole() != "operator" {
		t.Errorf("callers: %v", got)
	}
}
