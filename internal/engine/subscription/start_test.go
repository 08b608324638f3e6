package subscription

import (
	"testing"
	"time"
)

func TestStartOfTheMachineIsKnownWithoutABootID(t *testing.T) {
	now := func() machineStart {
		return machineStart{at: startMoment()}
	}
	first := now()
	if first.at.IsZero() {
		t.Fatal("no clock counts from the boot")
	}
	for range 100 {
		if again := parseStart(now().String()); !first.same(again) {
			t.Fatalf("one start is %v and %v", first, again)
		}
	}
}

func TestStartsAreOneOnlyIfThatIsCertain(t *testing.T) {
	at := time.Unix(1_800_000_000, 123)
	for _, tt := range []struct {
		a, b string
		want bool
	}{
		{machineStart{"a", at}.String(), machineStart{"a", at.Add(time.Hour)}.String(), true}, // the clock was set
		{machineStart{"a", at}.String(), machineStart{"b", at}.String(), false},
		{machineStart{"a", at}.String(), machineStart{"", at.Add(time.Microsecond)}.String(), true},
		{machineStart{"", at}.String(), machineStart{"", at.Add(time.Millisecond)}.String(), false},
		{"a", "a", true},
		{"a", machineStart{"", at}.String(), false},
		{"", "", false},
	} {
		if got := parseStart(tt.a).same(parseStart(tt.b)); got != tt.want {
			t.Errorf("%q and %q are one start: %v, want %v", tt.a, tt.b, got, tt.want)
		}
	}
}
