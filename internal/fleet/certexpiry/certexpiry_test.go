package certexpiry

import (
	"testing"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

func TestStateFollowsTheClock(t *testing.T) {
	for name, c := range map[string]struct {
		now, renews, started int64
		issuer               string
		want                 State
	}{
		"before the start":         {now: 99, want: Early},
		"at the start":             {now: 100, want: Valid},
		"at the notice":            {now: 170, want: Expiring},
		"at the end":               {now: 200, want: Expiring},
		"after the end":            {now: 201, renews: 160, want: Expired},
		"about to renew":           {now: 180, renews: 160, want: Valid},
		"the issuer expires first": {now: 180, renews: 160, issuer: "CN=root", want: Expiring},
		"not renewed":              {now: 181, renews: 160, want: Overdue},
		"just started":             {now: 181, renews: 160, started: 175, want: Valid},
	} {
		certificate := &clusterv1.Certificate{NotBeforeUnixMs: 100, NoticeUnixMs: 170, NotAfterUnixMs: 200, RenewsUnixMs: c.renews, Issuer: c.issuer}
		if got := Of(&clusterv1.Facts{ClockUnixMs: c.now, StartedUnixMs: c.started, Certificate: certificate}); got != c.want {
			t.Errorf("%s: state %d, want %d", name, got, c.want)
		}
	}
	if got := Of(&clusterv1.Facts{ClockUnixMs: 1}); got != Valid {
		t.Errorf("without a certificate: state %d", got)
	}
}
