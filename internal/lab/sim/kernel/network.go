package kernel

import (
	"math/rand/v2"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
)

// The fates of frames. Every frame that was sent has one of them, and so has each copy of a
// repeated one.
const (
	Delivered = "frames delivered"
	Lost      = "frames lost" // by chance
	Cut       = "frames cut"  // the link was cut, which the sender does not know
	Down      = "frames down" // the receiver had stopped before the frame arrived
	Repeated  = "frames repeated"
)

// Weather is how links behave. The zero value is a perfect network.
type Weather struct {
	Loss      float64       // share of frames that vanish
	Duplicate float64       // share of frames that arrive twice
	Reorder   float64       // share of frames that may overtake and be overtaken
	Delay     time.Duration // of every frame
	Jitter    time.Duration // the most that is added to the delay, at random
	Rate      int           // bytes a second of one flow; zero means no limit
}

// delay returns how long one frame takes.
func (w Weather) delay(chance *rand.Rand) time.Duration {
	if w.Jitter <= 0 {
		return w.Delay
	}
	return w.Delay + time.Duration(chance.Int64N(int64(w.Jitter)+1))
}

// Network carries frames and sessions between hosts.
type Network struct {
	Fates map[string]uint64 // number of frames by fate

	world   *Scheduler
	weather Weather
	cut     map[[2]string]bool
	rules   []link.Rule
	flows   map[[3]string]*flow // by sender, receiver and kind
}

// flow is the frames of one kind between two hosts. They keep their order, and draw from a
// stream of chance of their own.
type flow struct {
	chance *rand.Rand
	free   time.Duration // when the last frame has left
	last   time.Duration // when the last frame arrives, if none overtakes
}

// NewNetwork returns the network of a world.
func NewNetwork(w *Scheduler) *Network {
	return &Network{world: w, cut: map[[2]string]bool{}, flows: map[[3]string]*flow{}, Fates: map[string]uint64{}}
}

// SetWeather changes how all links behave.
func (n *Network) SetWeather(w Weather) { n.weather = w }

// Cut stops frames from one host to another, silently. Join lets them pass.
func (n *Network) Cut(from, to string)  { n.cut[[2]string{from, to}] = true }
func (n *Network) Join(from, to string) { delete(n.cut, [2]string{from, to}) }

// Add makes some links worse, as [link.Links] does for real sockets.
func (n *Network) Add(r link.Rule) { n.rules = append(n.rules, r) }

// Heal removes all rules and cuts.
func (n *Network) Heal() {
	n.rules = nil
	clear(n.cut)
}

// between returns how the link from one host to another behaves.
func (n *Network) between(from, to string) (w Weather, cut bool) {
	w, cut = n.weather, n.cut[[2]string{from, to}]
	for _, r := range n.rules {
		if r.Holds(link.Node(from), link.Node(to)) {
			w.Delay, w.Jitter, w.Loss, cut = w.Delay+r.Delay, w.Jitter+r.Jitter, 1-(1-w.Loss)*(1-r.Loss), cut || r.Cut
		}
	}
	return w, cut
}

// Passes reports whether frames pass between two hosts, in both directions.
func (n *Network) Passes(a, b string) bool {
	_, there := n.between(a, b)
	_, back := n.between(b, a)
	return !there && !back
}

// Send puts a frame on its way to a life of a host. Kind names its flow.
func (n *Network) Send(from, to string, l *Life, kind string, size int, deliver func()) {
	name := [3]string{from, to, kind}
	f := n.flows[name]
	if f == nil {
		f = &flow{chance: n.world.Stream("link " + from + ">" + to + " " + kind)}
		n.flows[name] = f
	}
	f.free = max(f.free, n.world.now)
	if n.weather.Rate > 0 {
		f.free += time.Duration(size) * time.Second / time.Duration(n.weather.Rate)
	}
	weather, cut := n.between(from, to)
	switch {
	case cut:
		n.Fates[Cut]++
		return
	case f.chance.Float64() < weather.Loss:
		n.Fates[Lost]++
		return
	case f.chance.Float64() < weather.Duplicate:
		n.Fates[Repeated]++
		n.arrive(f, weather, from, to, l, deliver)
	}
	n.arrive(f, weather, from, to, l, deliver)
}

func (n *Network) arrive(f *flow, weather Weather, from, to string, l *Life, deliver func()) {
	at := f.free + weather.delay(f.chance)
	if f.chance.Float64() >= weather.Reorder {
		at = max(at, f.last)
		f.last = at
	}
	n.world.At(at, nil, func() {
		_, cut := n.between(from, to)
		switch {
		case l.over:
			n.Fates[Down]++
		case cut: // while the frame was on its way
			n.Fates[Cut]++
		default:
			n.Fates[Delivered]++
			deliver()
		}
	})
}

// retryAfter is how much later a message of a session arrives for each time that it is lost.
const retryAfter = 200 * time.Millisecond

// Session carries messages between two hosts like a TCP connection: in order and whole, until
// it breaks.
type Session struct {
	net    *Network
	ends   [2]string
	lives  [2]*Life
	chance *rand.Rand
	broken bool
	last   [2]time.Duration // when the last message arrives at each end
}

// Session connects a life of one host with a life of another.
func (n *Network) Session(from, to string, a, b *Life, kind string) *Session {
	return &Session{net: n, ends: [2]string{from, to}, lives: [2]*Life{a, b}, chance: n.world.Stream("session " + from + "-" + to + " " + kind)}
}

// Broken reports whether the session has ended, because a host stopped or the link was cut.
func (s *Session) Broken() bool {
	s.broken = s.broken || s.lives[0].over || s.lives[1].over || !s.net.Passes(s.ends[0], s.ends[1])
	return s.broken
}

// Send puts a message on its way: to the second host, or back to the first. It vanishes if the
// session breaks before it arrives.
func (s *Session) Send(back bool, deliver func()) {
	weather, _ := s.net.between(s.ends[0], s.ends[1])
	at := s.net.world.now + weather.delay(s.chance)
	for s.chance.Float64() < weather.Loss {
		at += retryAfter
	}
	last := &s.last[1]
	if back {
		last = &s.last[0]
	}
	*last = max(*last, at)
	s.net.world.At(*last, nil, func() {
		if !s.Broken() {
			deliver()
		}
	})
}
