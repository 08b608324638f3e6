//go:build integration

package page

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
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

func (b *browser) showsAFailingApp(now time.Time, checker string) {
	b.t.Helper()
	const title = "Requests fail: shop (release shop:v2) in iad"
	counts := requestcount.Table{}
	counts.AddProto([]*routerv1.RequestCount{
		{App: "shop", Region: "iad", Release: "shop:v1", Requests: 180, RecentRequests: 30},
		{App: "shop", Region: "iad", Release: "shop:v2", Requests: 60, Errors: 60, RecentRequests: 10, RecentErrors: 10},
		{App: "blog", Region: "iad", Release: wild[0], Requests: 6},
	})
	f := healthy(now, 1)
	f.Requests = counts.Apps()
	f.Warnings = new(alarm.Warner).Find(alarm.Fleet{Now: now, Requests: f.Requests})
	ago := func(d time.Duration) int64 { return now.Add(-d).UnixMilli() }
	earlier := history.Change{
		What: "warning", ID: "w", Good: true, SinceMS: ago(20 * time.Minute), AtMS: ago(17 * time.Minute),
		Severity: alarm.Warning, Title: "Requests fail: blog in iad",
	}
	url := cannedRouter(b.t, f, past{from: now.Add(-time.Hour), to: now, changes: []history.Change{earlier}})
	b.open(url)
	b.hasTexts(".events li", "warning"+title+"open", "warningRequests fail: blog in iadcleared after 3 min")

	b.open(url + "/app/shop")
	b.hasTexts(".alarm header", "warning"+title)
	b.hasTexts(".alarm code", "firebreak deploy --rollback")
	b.hasTexts(".counts tbody tr", "shop:v2iad1.060 of 60", "shop:v1iad3.00 of 180")
	b.hasTexts(".track strong", "6 of 6", "6 of 6", "4.0", "1.0", "unknown")
	b.usable(checker)
	b.open(url + "/app/blog")
	b.hasTexts(".counts tbody tr", "0 of 6")
	b.hasTexts(".alarm")
}
