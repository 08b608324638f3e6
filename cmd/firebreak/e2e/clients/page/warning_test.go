//go:build integration

package page

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

func (b *browser) showsWarnings(now time.Time, checker string) {
	b.t.Helper()
	short := alarm.ShortApp{App: "shop", Healthy: 1, All: 4, Reason: "checks fail on 3", Age: 2 * time.Minute}
	f := healthy(now, 1)
	f.Warnings = new(alarm.Warner).Find(alarm.Fleet{Now: now, Regions: []alarm.Region{{Name: "iad", ShortApps: []alarm.ShortApp{short}}}})
	f.Alarms = []alarm.Alarm{alarm.New(alarm.CertificateExpires, []string{"global-1"}, alarm.Args{"date": "Monday"})}
	b.open(cannedRouter(b.t, f, past{from: now, to: now}))
	b.hasTexts(".alarm header", "warningShort of healthy machines: shop in iad", "minorCertificate expires")
	b.hasTexts(".alarm.warning > p", "for 2 min", "1 of 4 machines healthy")
	b.usable(checker)
	b.follows(".region .whole")
	b.hasTexts(".alarm h2", "Short of healthy machines")

	f.Alarms = []alarm.Alarm{alarm.New(alarm.DiskSlow, []string{"global-1"}, nil)}
	b.open(cannedRouter(b.t, f, past{from: now, to: now}))
	b.hasTexts(".alarm header", "majorSlow disk", "warningShort of healthy machines")
}
