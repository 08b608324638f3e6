package bench

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// virtual is a machine whose clocks go on by what its work costs.
type virtual struct {
	now   reading
	speed func() float64 // factor for all costs at this moment; nil means 1
	order strings.Builder
}

// side is work of which each operation costs so much CPU time.
func (v *virtual) side(name string, each time.Duration) Side {
	return Side{Do: func(_ context.Context, ops int) error {
		v.order.WriteString(name)
		cost := float64(ops) * float64(each)
		if v.speed != nil {
			cost *= v.speed()
		}
		v.now.cpu += time.Duration(cost)
		v.now.at = v.now.at.Add(time.Duration(cost))
		return nil
	}}
}

func (v *virtual) run(t *testing.T) *Run {
	return &Run{Config: config(t), read: func([]int) (reading, error) { return v.now, nil }}
}

func config(t *testing.T) Config {
	return Config{Memory: t.TempDir(), Disk: t.TempDir(), Seed: 1, Say: func(string, ...any) {}}
}

// compare returns the ratio of two costs on v.
func (v *virtual) compare(t *testing.T, subject, baseline time.Duration, target Target) Figure {
	t.Helper()
	r := v.run(t)
	if err := r.Compare(t.Context(), Pair{Subject: v.side("A", subject), Baseline: v.side("B", baseline), CPU: &target}); err != nil {
		t.Fatal(err)
	}
	return r.figures[0]
}

func TestBlocksAreInTheOrderABBA(t *testing.T) {
	v := &virtual{}
	v.compare(t, 200*time.Millisecond, 200*time.Millisecond, AtMost(1))
	if got, want := v.order.String(), "AB"+strings.Repeat("ABBA", 4); !strings.HasPrefix(got, want) {
		t.Errorf("%s, want a warm-up and then %s", got, want)
	}
}

func TestADriftCancelsOut(t *testing.T) {
	n := 0.0
	v := &virtual{speed: func() float64 { n++; return 1 + n/100 }}
	if f := v.compare(t, 150*time.Microsecond, 100*time.Microsecond, AtMost(2)); f.Value < 1.48 || f.Value > 1.52 {
		t.Errorf("%v, want 1.5", f.Value)
	}
}

// A busy machine takes up to three times as long for some blocks, at random.
func TestASlowdownShowsOnABusyMachine(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 1))
		v := &virtual{speed: func() float64 {
			if random.IntN(4) == 0 {
				return 1 + 2*random.Float64()
			}
			return 1 + 0.05*random.Float64()
		}}
		clean := v.compare(t, 100*time.Microsecond, 100*time.Microsecond, AtMost(1.2))
		slow := v.compare(t, 150*time.Microsecond, 100*time.Microsecond, AtMost(1.2))
		if clean.Verdict != Met || !strings.HasPrefix(slow.Verdict, Short) {
			t.Errorf("seed %d: %v is %s, %v is %s", seed, clean.Value, clean.Verdict, slow.Value, slow.Verdict)
		}
	}
}

func TestAddedLatencyIncludesAPauseInOneBlock(t *testing.T) {
	v := &virtual{}
	steady := v.side("A", 300*time.Microsecond)
	blocks := 0
	pausing := Side{Do: func(ctx context.Context, ops int) error {
		blocks++
		if blocks == 5 {
			v.now.at = v.now.at.Add(maxRounds * time.Millisecond)
		}
		return steady.Do(ctx, ops)
	}}
	r := v.run(t)
	pair := Pair{Subject: pausing, Baseline: v.side("B", 100*time.Microsecond), Most: 1, Added: new(AtMost(100))}
	if err := r.Compare(t.Context(), pair); err != nil {
		t.Fatal(err)
	}
	if got := r.figures[0].Value; got != 1200 {
		t.Errorf("%v µs, want 200 for the work and 1,000 for the pause", got)
	}
}

func TestPercentilesIncludeAPauseInOnePeriod(t *testing.T) {
	ms := slices.Repeat([]float64{1}, 1000)
	copy(ms[500:], slices.Repeat([]float64{300}, 11))
	r := (&virtual{}).run(t)
	r.Latency("path", ms, AtMost(2), AtMost(15))
	if r.figures[0].Value != 1 || r.figures[1].Value != 300 {
		t.Errorf("got %+v, want a median of 1 ms and a p99 of 300 ms", r.figures)
	}
}

func TestVerdicts(t *testing.T) {
	for _, c := range []struct {
		value  float64
		target Target
		want   string
	}{
		{1.3, AtMost(1.3), Met},
		{1.4, AtMost(1.3), Close},
		{1.69, AtMost(1.3), "short by 30 %"},
		{3, AtMost(1), "short by 3.0 ×"},
		{0, AtMost(0), Met},
		{2, AtMost(0), "short by 2"},
		{10, AtLeast(10), Met},
		{9.5, AtLeast(10), Close},
		{4, AtLeast(10), "short by 2.5 ×"},
	} {
		if got := (Figure{Value: c.value, Target: c.target}).judge(); got != c.want {
			t.Errorf("%v, target %v: %s, want %s", c.value, c.target, got, c.want)
		}
	}
}

func TestAFailedBenchHasNoFiguresAndLeavesNoFiles(t *testing.T) {
	cfg, broken := config(t), errors.New("the row did not change")
	got, err := Bench{Name: "x", Run: func(_ context.Context, r *Run) error {
		r.Count("rows", 1, "", AtMost(1))
		dir, err := r.MemoryDir(1)
		if err == nil {
			err = os.WriteFile(dir+"/file", nil, 0o600)
		}
		return errors.Join(err, broken)
	}}.Measure(t.Context(), cfg)
	if !errors.Is(err, broken) || got.Failure != broken.Error() || len(got.Figures) != 0 {
		t.Errorf("%v, %+v", err, got)
	}
	if left, _ := os.ReadDir(cfg.Memory); len(left) != 0 {
		t.Errorf("%v is left", left)
	}
}

func TestPrintShowsEachFigureAndExplainsEachVerdict(t *testing.T) {
	figure := Figure{Name: "rows", Value: 1.5, Target: AtLeast(1), Verdict: Met}
	var b strings.Builder
	if err := (Results{Benches: []Result{{Name: "a", Figures: []Figure{figure}}}}).Print(&b); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"rows    1.50   ≥ 1     met\n", "\n  " + Met, "\n  " + Close, "\n  " + Short} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("%q is missing from:\n%s", want, &b)
		}
	}
}
