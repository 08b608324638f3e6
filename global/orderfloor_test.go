package global_test

import (
	"encoding/binary"
	"testing"
	"time"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

func TestANewOrderOutranksALostOneThatIsAheadOfTheClock(t *testing.T) {
	w := newWorld(t)
	g1 := w.start("g1")
	w.addRegion(g1, "iad")
	lost := time.Now().Add(time.Hour).UnixMilli()
	r := w.router(g1)
	r.until(synced)
	if err := r.stream.Send(&globalv1.WatchRequest{Token: 77, LatestOrder: lost}); err != nil {
		t.Fatal(err)
	}
	r.until(func(m *globalv1.WatchResponse) bool { return m.GetConfirmations().GetToken() == 77 })

	g1.stop()
	g1 = w.start("g1")
	w.router(g1) // it waits until the node serves
	operator := globalv1.NewOperatorServiceClient(w.operator(g1))
	if _, err := operator.DrainRegion(t.Context(), &globalv1.DrainRegionRequest{Region: "iad"}); err != nil {
		t.Fatal(err)
	}
	if _, err := operator.SetRegion(t.Context(), &globalv1.SetRegionRequest{Region: "iad", HomeOnly: new(true)}); err != nil {
		t.Fatal(err)
	}
	w.router(g1).until(func(m *globalv1.WatchResponse) bool {
		rank := m.GetEntry().GetRank()
		drain := int64(binary.BigEndian.Uint64(rank[len(rank)-8:]))
		if homeOnly := m.GetEntry().GetGeneration().GetHomeOnlyNumber(); drain <= lost || homeOnly <= lost {
			t.Errorf("the orders have the versions %d and %d, want more than %d", drain, homeOnly, lost)
		}
		return true
	})
}
