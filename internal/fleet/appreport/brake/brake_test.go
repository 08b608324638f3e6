package brake_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/brake"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

const hour = int64(60 * 60 * 1000)

func TestHeldBeginsAboveTwentyAndHalf(t *testing.T) {
	for _, c := range []struct {
		lost, present int
		want          bool
	}{
		{0, 1, false},     // the last app of a small region
		{19, 1, false},    // twenty lost: small enough, whatever the share
		{20, 20, true},    // the 21st of 40
		{20, 22, false},   // the 21st of 42: half is not more than half
		{20, 21, true},    // the 21st of 41
		{499, 501, false}, // the 500th of 1,000
		{500, 500, true},  // the 501st
		{0, 100_000, false},
	} {
		if got := brake.MustHold(c.lost, c.present); got != c.want {
			t.Errorf("lost %d, present %d: held %v, want %v", c.lost, c.present, got, c.want)
		}
	}
}

// withdraw offers n withdrawals with one timestamp and returns how many go through.
func withdraw(b *brake.Brake, n int, since int64) (admitted int) {
	for range n {
		if b.Admit(since) {
			admitted++
		}
	}
	return admitted
}

func TestAHeldMassWithdrawalDoesNotErodeDayByDay(t *testing.T) {
	since := []int64{}
	present, day := 1000, 24*hour
	first := 100 * day
	left := 1000
	for d := range int64(10) {
		b := brake.New(present, slices.Clone(since))
		n := withdraw(b, left, first) // offered again every day, with the timestamp of the first offer
		for range n {
			since = append(since, first)
		}
		present, left = present-n, left-n
		if present != 500 {
			t.Fatalf("after day %d %d apps are left, want 500", d, present)
		}
	}
}

func TestTwoWavesTakeNoMoreThanOne(t *testing.T) {
	b := brake.New(1000, nil)
	late := withdraw(b, 400, 100*hour+1000)
	early := withdraw(b, 600, 100*hour) // offered before, judged after
	if late+early != 500 {
		t.Errorf("two waves took %d of 1,000, want 500", late+early)
	}
}

func TestLossesOfAnHourAgoAreForgotten(t *testing.T) {
	b := brake.New(1000, nil)
	if got := withdraw(b, 1000, 100*hour); got != 500 {
		t.Fatalf("%d admitted, want 500", got)
	}
	if b.Admit(100*hour + hour - 1) {
		t.Error("a withdrawal within the hour is admitted")
	}
	if !b.Admit(100*hour + hour + 1) {
		t.Error("a withdrawal an hour later is held")
	}
}

func TestLosingAlarmsAboveFifteenPercentInTenMinutes(t *testing.T) {
	minute := hour / 60
	b := brake.New(170, slices.Repeat([]int64{100 * hour}, 30))
	if _, _, alarm := b.LossAlarm(100 * hour); alarm {
		t.Error("15 % alarms")
	}
	b.CountLost(100 * hour)
	if lost, base, alarm := b.LossAlarm(100*hour + 9*minute); !alarm || lost != 31 || base != 200 {
		t.Errorf("more than 15 %% after 9 minutes: %d of %d, alarm %v", lost, base, alarm)
	}
	if _, _, alarm := b.LossAlarm(100*hour + 11*minute); alarm {
		t.Error("it alarms after 11 minutes")
	}
	if _, _, alarm := brake.New(0, slices.Repeat([]int64{100 * hour}, 20)).LossAlarm(100 * hour); alarm {
		t.Error("a small region alarms")
	}
}

// Whatever is offered in whatever order, within an hour no more is admitted
// than 20 or half, whichever is more, and a brake built anew from the outcome
// holds what was held.
func TestBrakeNeverLetsMoreThanHalfThrough(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		present := rapid.IntRange(0, 300).Draw(t, "present")
		b := brake.New(present, nil)
		var since, held []int64
		for range rapid.IntRange(0, present).Draw(t, "offers") {
			at := 100*hour + rapid.Int64Range(0, hour-1).Draw(t, "at")
			if b.Admit(at) {
				since = append(since, at)
			} else {
				held = append(held, at)
			}
		}
		if n := len(since); n > 20 && 2*n > present {
			t.Fatalf("%d of %d admitted", n, present)
		}
		again := brake.New(present-len(since), since)
		for _, at := range held {
			if again.Admit(at) {
				t.Fatalf("a brake built anew admits what was held, offered at %d", at)
			}
		}
	})
}
