//go:build integration

package page

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

// serveAppHistory gives every app a day with a failure in fra, a gap and many deploys in iad, and no
// answer from nrt.
func serveAppHistory(mux *http.ServeMux, now time.Time) {
	ago := func(minutes int) int64 { return now.Add(-time.Duration(minutes) * time.Minute).UnixMilli() }
	well := apphistory.State{Healthy: 6, All: 6}
	fra := apphistory.Record{Spans: []apphistory.Span{{FromMS: ago(2000), ToMS: ago(0), Open: true}}, Samples: []apphistory.Sample{
		{AtMS: ago(2000), State: well},
		{AtMS: ago(900), State: apphistory.State{Healthy: 2, All: 6, Failed: 4, Cause: wild[0]}},
		{AtMS: ago(860), State: well},
	}}
	iad := apphistory.Record{
		Spans:   []apphistory.Span{{FromMS: ago(2000), ToMS: ago(1300)}, {FromMS: ago(1200), ToMS: ago(0), Open: true}},
		Samples: []apphistory.Sample{{AtMS: ago(2000), State: apphistory.State{Healthy: 4, All: 4}}},
	}
	for i := range 8 {
		iad.Samples = append(iad.Samples, apphistory.Sample{AtMS: ago(700 - 80*i), State: well, Image: fmt.Sprint("shop:", i)})
	}
	records := map[string][]apphistory.Record{"fra": {fra}, "iad": {iad}, "nrt": nil}
	day := history.New(history.Config{}).AppHistory("shop", apphistory.Interval{FromMS: ago(1440), ToMS: ago(0)}, records, func(string) bool { return true })
	day.RouterFromMS = ago(2000)
	day.Coverage = coverage.ByRegion{{Region: "nrt", State: coverage.Refused, Detail: "upgrade its gateways"}}
	day.Changes = slices.Concat([]history.Change{
		{What: "alarm", AtMS: ago(1400), SinceMS: ago(1500), Title: "Route refused: shop in fra", Severity: alarm.Warning, Good: true},
		{What: "canary", AtMS: ago(1000), Region: "iad", Text: "waits for a canary in iad"},
		{What: "canary", AtMS: ago(999), Region: "iad", Text: "no longer waits", Good: true},
		{What: "spill", AtMS: ago(899), Region: "fra", Text: "spills 33 % of its traffic out of"},
		{What: "spill", AtMS: ago(860), Region: "fra", Text: "no longer spills out of", Good: true},
	}, day.Changes)
	mux.HandleFunc("/api/v1/apps/{app}/history", func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(day) })
}

func (b *browser) showsTheDayOfAnApp(now time.Time, checker string) {
	b.t.Helper()
	b.open(cannedRouter(b.t, healthy(now, 1), past{from: now, to: now}) + "/app/shop")
	b.hasTexts(".events li", "deployshop:7 in iad", "shop:6", "Spills 33 % of its traffic out of fracleared after 39 min",
		"fra fell to 2 of 6 healthy: "+wild[0]+"cleared after 40 min", "Waits for a canary in iad", "Route refused: shop in fracleared after 1 h 40 min")
	b.hasTexts(".track strong", "6 of 6", "6 of 6", "unknown")
	b.hasTexts(".timeline .banner li", "nrt: upgrade its gateways")
	b.shows("Region iad has no record from")
	b.until("no curve in a gap", "[...document.querySelectorAll('.line')].map(l => l.getAttribute('d').split('M').length - 1).join() === '1,2,0'")
	b.usable(checker)
	if *shots != "" {
		b.look(390, 844, "dark")
		b.wait(time.Second)
		b.shoot(filepath.Join(*shots, "app-phone.png"), true)
		b.look(1240, 900, "light")
		b.wait(time.Second)
		b.shoot(filepath.Join(*shots, "app.png"), true)
	}
	b.eval("document.querySelector('.strip').focus()", nil)
	b.moveCursor("Home", 36)
	b.hasTexts(".track strong", "6 of 6", "4 of 4", "unknown")
}
