package readiness

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
)

// others simulates the region that the Monitor of one node sees.
type others struct {
	*Monitor
	nodes int

	mu     sync.Mutex
	silent int  // number of asked nodes that do not answer
	apart  bool // no node is connected
	claims int  // withheld records that may be claims
	stuck  bool
	fails  error
	asked  []int // number of nodes asked, by round
}

func (o *others) with(do func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	do()
}

func (o *others) Known(context.Context) (out []record.Node, err error) {
	for i := range o.nodes {
		out = append(out, record.Node(fmt.Sprintf("w%d", i+1)))
	}
	return out, nil
}

func (o *others) isConnected(record.Node) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.apart
}

func (o *others) Gateways() []record.Node { return []record.Node{"w1"} }

func (o *others) IsLastNode(context.Context) (bool, error) { return false, nil }

func (o *others) CatchUp(ctx context.Context, nodes []record.Node) (Progress, error) {
	o.mu.Lock()
	o.asked = append(o.asked, len(nodes))
	silent, claims, stuck, fails := min(o.silent, len(nodes)), o.claims, o.stuck, o.fails
	o.mu.Unlock()
	if stuck {
		<-ctx.Done()
		return Progress{}, ctx.Err()
	}
	found := Progress{answers: map[record.Node]Answer{}, withheld: claims, withheldClaims: claims}
	for _, n := range nodes[silent:] {
		found.answers[n] = Answer{CaughtUp: true, Fit: true}
		if slices.Contains(o.Gateways(), n) {
			found.readyGateways = append(found.readyGateways, n)
		}
	}
	return found, fails
}

// among runs the rounds of a node that is no gateway until the test ends.
func among(t *testing.T, nodes int) *others { return startAmong(t, &others{nodes: nodes}) }

func startAmong(t *testing.T, o *others) *others {
	o.Monitor = New(Config{
		Source:        o,
		Connected:     o.isConnected,
		Slowdown:      func() int { return 1 },
		Unsettled:     func(context.Context, int) string { return "" },
		SchemaPending: func() error { return nil },
		OnChange:      func() {},
		Logger:        slog.New(slog.DiscardHandler),
	})
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- o.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	synctest.Wait()
	return o
}

// In a region of any size, a node that gets no more answers stops speaking for the
// region within 22 seconds.
func TestNodeWithoutAnswersStopsBeingReady(t *testing.T) {
	for what, happens := range map[string]func(*others){
		"cut off":          func(o *others) { o.silent = o.nodes },
		"store stuck":      func(o *others) { o.stuck = true },
		"machine withheld": func(o *others) { o.claims = 1 },
		"errors":           func(o *others) { o.fails = errors.New("disk") },
	} {
		for _, nodes := range []int{2, 63, 255} {
			t.Run(fmt.Sprint(what, " of ", nodes), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					o := among(t, nodes)
					time.Sleep(6*time.Minute + time.Second)
					synctest.Wait()
					if !o.IsFit() {
						t.Fatalf("not ready at rest: %s", o.UnfitReason())
					}
					o.with(func() { happens(o) })
					time.Sleep(maxMissedRounds*nodeRoundInterval + peer.AskTimeout)
					synctest.Wait()
					if o.IsFit() {
						t.Error("still speaks for its region")
					}
					if o.IsAlone() != (what == "cut off") {
						t.Errorf("alone with what it had: %v", o.IsAlone())
					}
				})
			})
		}
	}
}

// An idle node asks a single peer in most rounds. If that peer does not answer, it asks
// batches until it has a majority. After an error the next round follows soon.
func TestIdleNodeAsksASinglePeerInMostRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := among(t, 63)
		expect := func(what string, d time.Duration, want ...int) {
			t.Helper()
			o.with(func() { o.asked = nil })
			time.Sleep(d)
			synctest.Wait()
			o.with(func() {
				if !slices.Equal(o.asked, want) {
					t.Errorf("%s: asked %v, want %v", what, o.asked, want)
				}
			})
		}
		expect("at rest", 71*time.Second, 1, 1, 1, 1, 1, 1, 16, 16)
		o.with(func() { o.silent = 1 })
		expect("one is silent", 20*time.Second, 1, 16, 16, 16, 1, 16, 16, 16)
		o.with(func() { o.silent, o.fails = 0, errors.New("disk") })
		expect("an error", 9*time.Second+100*time.Millisecond, 1)
		o.with(func() { o.fails = nil })
		expect("after it", time.Second, 1)
		o.with(func() { o.silent = 63 })
		expect("all are silent", 16*time.Second, 1, 16, 16)
	})
}

// The gateway of a large region asks the other gateway and one peer each second, not all nodes.
func TestGatewayOfALargeRegionKnowsTheOthersWithFewQuestions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := among(t, 255)
		o.SetGateway(true)
		time.Sleep(15500 * time.Millisecond)
		o.with(func() { o.asked = nil })
		time.Sleep(3 * time.Second)
		o.with(func() {
			if want := []int{1, 1, 1, 1, 1, 1}; !slices.Equal(o.asked, want) {
				t.Errorf("asked %v in three seconds, want %v", o.asked, want)
			}
		})
		if got := o.FitGateways(); !slices.Equal(got, o.Gateways()) {
			t.Errorf("the ready gateways are %v, want %v", got, o.Gateways())
		}
		o.with(func() { o.silent = o.nodes })
		time.Sleep(maxMissedRounds*gatewayRoundInterval + peer.AskTimeout)
		if o.IsFit() || len(o.FitGateways()) > 0 {
			t.Errorf("cut off: ready is %v, and the ready gateways are %v", o.IsFit(), o.FitGateways())
		}
	})
}

// The long pause of a large region protects the peers from questions. A round that asked none needs no such pause.
func TestStartingNodeCatchesUpSoonAfterAMajorityIsConnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startAmong(t, &others{nodes: 255, apart: true})
		time.Sleep(time.Second + time.Millisecond)
		o.with(func() {
			if slices.Max(o.asked) > 0 {
				t.Errorf("asked %v without a majority", o.asked)
			}
			o.apart = false
		})
		time.Sleep(firstRoundInterval)
		if !o.IsFit() {
			t.Errorf("not ready: %s", o.UnfitReason())
		}
	})
}

// A new node that knows other nodes waits for them, however long they take to answer.
func TestNewNodeWaitsForTheRegionThatItKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startAmong(t, &others{nodes: 3, silent: 3})
		joined := make(chan error, 1)
		go func() { joined <- o.WaitJoined(t.Context()) }()
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		select {
		case err := <-joined:
			t.Fatalf("joined a region that does not answer: %v", err)
		default:
		}
		o.with(func() { o.silent = 0 })
		if err := <-joined; err != nil {
			t.Error(err)
		}
	})
}

func TestNodeThatMeetsNobodyIsTheFirstOfItsRegion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := among(t, 0)
		began := time.Now()
		if err := o.WaitJoined(t.Context()); err != nil {
			t.Error(err)
		}
		if d := time.Since(began); d < meetSeedsTimeout || d > meetSeedsTimeout+time.Second {
			t.Errorf("waited %v, want %v", d, meetSeedsTimeout)
		}
		o.with(func() {
			if most := 2 * int(meetSeedsTimeout/firstRoundInterval); len(o.asked) > most+2 {
				t.Errorf("made %d rounds, want %d at most", len(o.asked), most)
			}
		})
	})
}

// If the last known node of a region does not come back, the region's answers stay
// stale, and an alarm names the command that resolves it.
func TestANodeThatStaysAwayNeedsAPerson(t *testing.T) {
	f := New(Config{Started: time.Now()})
	f.lastRound.verdict = Judge(Round{
		Known: []record.Node{"w2", "w3"}, Answers: map[record.Node]Answer{"w2": {CaughtUp: true}},
	})
	if got := f.MissingNode(); got != "" {
		t.Errorf("right after the start %q is missed", got)
	}
	f.cfg.Started = time.Now().Add(-2 * missingNodeGrace)
	if got := f.MissingNode(); got != "w3" {
		t.Errorf("%q is missed, want w3", got)
	}
	f.everReady = true
	if f.MissingNode() != "" {
		t.Error("a node that has been ready misses somebody")
	}
}
