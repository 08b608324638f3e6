package catalog

import (
	"math/big"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
)

func TestAJoinedProxyReportsItsCAAndAnOverdueRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, err := identity.Load(issuertest.New(t, 90*24*time.Hour).Add("iad", "p").Files)
		if err != nil {
			t.Fatal(err)
		}
		chain, _ := source.Chain()
		slowest := *chain[0]
		slowest.SerialNumber = big.NewInt(999)
		due := renewal.Due(&slowest)
		own := (&Report{Alarms: []Alarm{{Text: "the disk is full"}}}).proto()

		for at, want := range map[time.Time][]alarm.Kind{
			due.Add(time.Minute):   {alarm.Other},
			due.Add(2 * time.Hour): {alarm.Renewal, alarm.Other},
		} {
			r := joinedReport(own, source, at)
			var got []alarm.Kind
			for _, f := range alarm.FindingsOf(r.GetFacts()) {
				got = append(got, f.Kind)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%v after the renewal was due: alarms %v, want %v", at.Sub(due), got, want)
			}
			if c := r.GetFacts().GetCertificate(); !r.GetPermanent() || c.GetIssuingKey() == "" || len(c.GetAuthorities()) != 1 {
				t.Errorf("the report is %v", r)
			}
		}
	})
}
