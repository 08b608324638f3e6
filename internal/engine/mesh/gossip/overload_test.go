package gossip

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
)

// processor is shared by all nodes of a test. Each packet waits for it, in the order of sending.
type processor struct {
	mu         sync.Mutex
	busyUntil  time.Time
	handshakes int // packets of handshakes
}

// delay returns how long a packet waits. One of a handshake costs far more than the others.
func (p *processor) delay(packet []byte) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); p.busyUntil.Before(now) {
		p.busyUntil = now
	}
	cost := 100 * time.Microsecond
	if longHeader := packet[0]&0x80 != 0; longHeader {
		cost = 3 * time.Millisecond
		p.handshakes++
	}
	p.busyUntil = p.busyUntil.Add(cost)
	return time.Until(p.busyUntil)
}

// Without a pace, handshakes wait for each other so long that QUIC repeats their packets, which makes
// them wait longer: about 150 packets for each pair, and the cluster does not form.
func TestOverloadedClusterForms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, pairs = 24, 24 * 23 / 2
		s, cpu := newSky(t), &processor{}
		s.net.delay = cpu.delay
		var nodes []*Node
		for i := range size {
			nodes = append(nodes, s.start(t, i, 10, func(c *Config) { c.Seeds = []string{s.addr(0)} }))
		}
		time.Sleep(time.Minute)
		for _, a := range nodes {
			for _, b := range nodes {
				if a != b {
					expect(t, "after a minute", a, b.Name, mesh.Alive, true)
				}
			}
		}
		cpu.mu.Lock()
		defer cpu.mu.Unlock()
		t.Logf("%d packets of handshakes for each pair", cpu.handshakes/pairs)
		if most := 50 * pairs; cpu.handshakes > most {
			t.Errorf("%d packets of handshakes, want at most %d", cpu.handshakes, most)
		}
	})
}

func TestFramesBeyondTheRateOfPacketsTakeTheStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const frames, size = 1000, 1000
		s := newSky(t)
		var mu sync.Mutex
		var packets, got int
		s.net.delay = func(packet []byte) time.Duration {
			mu.Lock()
			defer mu.Unlock()
			if packet[0] == sealedKind && len(packet) > size {
				packets++
			}
			return 0
		}
		s.onFrame = func(mesh.Peer, mesh.Flow, []byte) {
			mu.Lock()
			defer mu.Unlock()
			got++
		}
		a, _ := s.start(t, 0, 10, nil), s.start(t, 1, 10, nil)
		time.Sleep(5 * time.Second)
		for range frames {
			if err := a.Send("n1", mesh.Flow{Class: mesh.Push}, make([]byte, size)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		if want := packetBurst / (size + packetCost); packets != want || got != frames {
			t.Errorf("%d frames arrived, %d of them as packets; want %d and %d", got, packets, frames, want)
		}
	})
}

func TestLateTimersSlowALargeClusterUntilTheyAreOnTime(t *testing.T) {
	const late = 50 * time.Millisecond
	for name, c := range map[string]struct {
		peers  int
		timers []time.Duration // how late each one fires
		want   []int           // the slowdown after each one
	}{
		"on time":       {127, []time.Duration{0, onTime}, []int{1, 1}},
		"late":          {127, []time.Duration{late, late, late, late, late}, []int{2, 4, 8, 15, 15}},
		"paused":        {127, []time.Duration{30 * time.Second}, []int{15}},
		"recovers":      {127, []time.Duration{late, late, 0, 0, 0, 0}, []int{2, 4, 3, 2, 2, 1}},
		"small cluster": {15, []time.Duration{30 * time.Second, late}, []int{1, 1}},
	} {
		var o overload
		var got []int
		for _, timer := range c.timers {
			o.observe(timer, c.peers)
			got = append(got, o.slowdown())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: slowdowns %v, want %v", name, got, c.want)
		}
	}
}
