package catalog

import (
	"reflect"
	"strings"
	"time"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Report is what a proxy tells operators about itself.
type Report struct {
	Version         string
	NotReady        bool      // it cannot route yet
	CertificateEnds time.Time // zero if unknown
	Alarms          []Alarm   // routers keep 16, and 1 KiB of each
}

// Alarm is a trouble that needs a person.
type Alarm struct {
	Kind string // as in docs/reference/troubles.md; empty for any other trouble
	Text string // what is wrong, and what ends it
}

// SetReport replaces the report of this proxy. The router that it follows shows the report
// in `firebreak status`, under the name in the proxy's certificate. r must not be modified
// afterwards.
func (c *Client) SetReport(r Report) {
	if before := c.report.Swap(&r); before != nil && reflect.DeepEqual(*before, r) {
		return
	}
	select {
	case c.reported <- struct{}{}:
	default:
	}
}

func (r *Report) proto() *routerv1.EdgeReport {
	const maxAlarms, maxText = 16, 1 << 10
	valid := func(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxText)], "") } // or the stream would fail
	out := &routerv1.EdgeReport{Version: valid(r.Version), NotReady: r.NotReady}
	if !r.CertificateEnds.IsZero() {
		out.CertificateEndsUnixMs = r.CertificateEnds.UnixMilli()
	}
	for _, a := range r.Alarms[:min(len(r.Alarms), maxAlarms)] {
		out.Alarms, out.AlarmKinds = append(out.Alarms, valid(a.Text)), append(out.AlarmKinds, valid(a.Kind))
	}
	return out
}
