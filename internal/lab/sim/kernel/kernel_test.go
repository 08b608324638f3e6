package kernel_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
)

func TestEventsComeInOrderOfTimeAndThenOfAsking(t *testing.T) {
	w := kernel.NewScheduler(1)
	var got []int
	for i, at := range []time.Duration{3, 1, 1, 0} {
		w.At(at, nil, func() { got = append(got, i) })
	}
	if err := w.Run(2); err != nil || fmt.Sprint(got) != "[3 1 2]" || w.Now() != 2 {
		t.Errorf("got %v at %v, %v", got, w.Now(), err)
	}
}

func TestWhatIsMeantForALifeThatIsOverDoesNotHappen(t *testing.T) {
	w, l := kernel.NewScheduler(1), &kernel.Life{}
	w.At(1, nil, l.End)
	w.At(2, l, func() { t.Error("it happened") })
	_ = w.Run(3)
}

func TestTheFirstErrorEndsTheRun(t *testing.T) {
	w := kernel.NewScheduler(1)
	broken, n := errors.New("broken"), 0
	for range 5 {
		w.At(1, nil, func() {
			if n++; n == 2 {
				w.Fail(broken)
				w.Fail(errors.New("another"))
			}
		})
	}
	if err := w.Run(2); !errors.Is(err, broken) || n != 2 || w.Now() != 1 {
		t.Errorf("%v after %d", err, n)
	}
}

// Streams of different names are independent: what one link draws changes
// nothing on another.
func TestStreamsDependOnTheirNamesAlone(t *testing.T) {
	a, b := kernel.NewScheduler(7), kernel.NewScheduler(7)
	for range 10 {
		b.Stream("other").Uint64()
	}
	if a.Stream("x").Uint64() != b.Stream("x").Uint64() {
		t.Error("a stream depends on another")
	}
	if a.Stream("x").Uint64() == a.Stream("y").Uint64() || kernel.NewScheduler(8).Stream("x").Uint64() == kernel.NewScheduler(7).Stream("x").Uint64() {
		t.Error("streams are equal")
	}
}

// send sends n frames of 10 bytes and returns which came, in order.
func send(n int, wx kernel.Weather) ([]int, *kernel.Network) {
	w := kernel.NewScheduler(3)
	net := kernel.NewNetwork(w)
	net.SetWeather(wx)
	var got []int
	for i := range n {
		net.Send("a", "b", &kernel.Life{}, "push", 10, func() { got = append(got, i) })
	}
	_ = w.Run(time.Hour)
	return got, net
}

func TestEveryFrameComesToAFate(t *testing.T) {
	got, net := send(1000, kernel.Weather{Loss: 0.2, Duplicate: 0.2, Delay: time.Second, Jitter: time.Second})
	f := net.Fates
	if f[kernel.Lost] < 100 || f[kernel.Repeated] < 100 || int(f[kernel.Delivered]) != len(got) || f[kernel.Delivered]+f[kernel.Lost] != 1000+f[kernel.Repeated] {
		t.Errorf("%d came, %v", len(got), f)
	}
}

func TestFramesOfAFlowKeepTheirOrderUnlessReordered(t *testing.T) {
	rising := func(got []int) bool {
		for i := 1; i < len(got); i++ {
			if got[i] < got[i-1] {
				return false
			}
		}
		return true
	}
	if got, _ := send(200, kernel.Weather{Jitter: time.Second}); len(got) != 200 || !rising(got) {
		t.Error("frames overtook each other")
	}
	if got, _ := send(200, kernel.Weather{Jitter: time.Second, Reorder: 1}); len(got) != 200 || rising(got) {
		t.Error("no frame overtook another")
	}
}

func TestFramesOfASlowLinkWaitForEachOther(t *testing.T) {
	w := kernel.NewScheduler(1)
	net := kernel.NewNetwork(w)
	net.SetWeather(kernel.Weather{Rate: 10})
	var came []time.Duration
	for range 3 {
		net.Send("a", "b", &kernel.Life{}, "", 10, func() { came = append(came, w.Now()) })
	}
	_ = w.Run(time.Minute)
	if !slices.Equal(came, []time.Duration{time.Second, 2 * time.Second, 3 * time.Second}) {
		t.Errorf("10 bytes a second: frames of 10 bytes come at %v", came)
	}
}

func TestCutsAreOneWayAndReachWhatIsUnderWay(t *testing.T) {
	w := kernel.NewScheduler(1)
	net := kernel.NewNetwork(w)
	net.SetWeather(kernel.Weather{Delay: time.Second})
	got := ""
	try := func(from, to string) {
		net.Send(from, to, &kernel.Life{}, "push", 1, func() { got += from + to })
	}
	try("a", "b")
	net.Cut("a", "b")
	try("b", "a")
	_ = w.Run(time.Minute)
	if got != "ba" || net.Fates[kernel.Cut] != 1 {
		t.Errorf("%q came, %v", got, net.Fates)
	}
}

func TestMinimiseKeepsWhatFails(t *testing.T) {
	var s kernel.Script
	for i := range 100 {
		s = append(s, kernel.Action{N: i})
	}
	fails := func(s kernel.Script) bool {
		has := map[int]bool{}
		for _, a := range s {
			has[a.N] = true
		}
		return has[17] && has[18] && has[80]
	}
	if got := kernel.Minimise(s, 1000, fails); len(got) != 3 || !fails(got) {
		t.Errorf("left %v", got)
	}
	asked := 0
	kernel.Minimise(s, 5, func(kernel.Script) bool { asked++; return true })
	if asked > 5 {
		t.Errorf("asked %d times", asked)
	}
}

func TestASessionKeepsOrderAndEndsWithItsLink(t *testing.T) {
	w := kernel.NewScheduler(1)
	n := kernel.NewNetwork(w)
	n.SetWeather(kernel.Weather{Delay: 10 * time.Millisecond, Jitter: 300 * time.Millisecond, Loss: 0.3})
	s := n.Session("a", "b", &kernel.Life{}, &kernel.Life{}, "")
	var got, back []int
	for i := range 50 {
		w.At(time.Duration(i)*time.Millisecond, nil, func() {
			s.Send(false, func() { got = append(got, i) })
			s.Send(true, func() { back = append(back, i) })
		})
	}
	if err := w.Run(time.Minute); err != nil {
		t.Fatal(err)
	}
	if len(got) != 50 || !slices.IsSorted(got) || len(back) != 50 || !slices.IsSorted(back) {
		t.Errorf("50 messages arrive as %v, and back as %v", got, back)
	}
	s.Send(false, func() { t.Error("a message came over a link that was cut meanwhile") })
	n.Cut("b", "a")
	_ = w.Run(2 * time.Minute)
	n.Heal()
	if !s.Broken() {
		t.Error("a session outlives the cut of its link")
	}
	over := &kernel.Life{}
	s = n.Session("a", "b", &kernel.Life{}, over, "")
	over.End()
	if !s.Broken() {
		t.Error("a session outlives its end")
	}
}
