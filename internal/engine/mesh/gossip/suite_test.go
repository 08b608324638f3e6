package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
)

// deliver sends a frame until it arrives: one that is small may be lost.
func deliver(t *testing.T, a *Node, f mesh.Flow, frame []byte, got <-chan []byte) {
	t.Helper()
	Until(t, fmt.Sprintf("a frame of %d bytes arrives", len(frame)), func() bool {
		send(t, a, "b", f, frame)
		for {
			select {
			case x := <-got:
				if bytes.Equal(x, frame) {
					return true
				}
			case <-time.After(time.Second):
				return false
			}
		}
	})
}

func framesArrive(t *testing.T, c Cluster) {
	got := map[mesh.Flow]chan []byte{{Class: mesh.Push}: nil, {Class: mesh.Sync}: nil, {Shard: "iad", Class: mesh.Push}: nil}
	for f := range got {
		got[f] = make(chan []byte, 100)
	}
	a, b := &Node{}, &Node{OnFrame: func(_ mesh.Peer, f mesh.Flow, frame []byte) { got[f] <- frame }}
	pair(t, c, a, b)
	for f, got := range got {
		for _, size := range []int{0, 1, 1000, 1100, 1200, 64 << 10, 200 << 10, mesh.MaxFrame} {
			deliver(t, a, f, bytes.Repeat([]byte{byte(size % 251)}, size), got)
		}
	}
}

func framesCarrySender(t *testing.T, c Cluster) {
	from := make(chan mesh.Peer, 100)
	a, b := &Node{}, &Node{OnFrame: func(p mesh.Peer, _ mesh.Flow, _ []byte) { from <- p }}
	pair(t, c, a, b)
	Until(t, "a frame arrives", func() bool { // a small one may be lost
		send(t, a, "b", mesh.Flow{Class: mesh.Push}, []byte("x"))
		select {
		case p := <-from:
			if p.Node != "a" || p.Boot != 10 || p.Bits != 1 || p.State != mesh.Alive {
				t.Errorf("frame from %+v, want a, boot 10, bits 1, alive", p)
			}
			return true
		case <-time.After(time.Second):
			return false
		}
	})
}

func refusedSends(t *testing.T, c Cluster) {
	a, b := &Node{}, &Node{}
	pair(t, c, a, b)
	if err := a.Send("nobody", mesh.Flow{Class: mesh.Push}, nil); !errors.Is(err, mesh.ErrNoPeer) {
		t.Errorf("send to an unknown node: %v, want ErrNoPeer", err)
	}
	if _, err := a.Ask(t.Context(), "nobody", nil); !errors.Is(err, mesh.ErrNoPeer) {
		t.Errorf("ask an unknown node: %v, want ErrNoPeer", err)
	}
	if err := a.Send("b", mesh.Flow{Class: mesh.Push}, make([]byte, mesh.MaxFrame+1)); err == nil {
		t.Error("a frame over MaxFrame was taken")
	}
	if err := a.Send("b", mesh.Flow{Class: 99}, nil); err == nil {
		t.Error("a frame of an unknown class was taken")
	}
	if _, err := a.Ask(t.Context(), "b", make([]byte, mesh.MaxFrame+1)); err == nil {
		t.Error("a question over MaxFrame was taken")
	}
}

func answersComeBack(t *testing.T, c Cluster) {
	a := &Node{}
	b := &Node{OnAnswer: func(_ context.Context, from mesh.Peer, q []byte) ([]byte, error) {
		if string(q) == "fail" {
			return nil, errors.New("no such thing")
		}
		return append([]byte(from.Node+" asked "), q...), nil
	}}
	pair(t, c, a, b)
	if got, err := a.Ask(t.Context(), "b", []byte("why")); err != nil || string(got) != "a asked why" {
		t.Errorf("answer %q, %v", got, err)
	}
	if _, err := a.Ask(t.Context(), "b", []byte("fail")); err == nil || !strings.Contains(err.Error(), "no such thing") {
		t.Errorf("the peer's error came as %v", err)
	}
	long := bytes.Repeat([]byte("q"), mesh.MaxFrame-16)
	if got, err := a.Ask(t.Context(), "b", long); err != nil || len(got) != len("a asked ")+len(long) {
		t.Errorf("a long answer came as %d bytes, %v", len(got), err)
	}
	errs := make(chan error)
	for i := range 40 {
		go func() {
			q := fmt.Append(nil, i)
			got, err := a.Ask(t.Context(), "b", q)
			if err == nil && string(got) != "a asked "+string(q) {
				err = fmt.Errorf("answer %q to %q", got, q)
			}
			errs <- err
		}()
	}
	for range 40 {
		if err := recv(t, errs); err != nil && !strings.Contains(err.Error(), "busy") {
			t.Error(err)
		}
	}
}

func askEnds(t *testing.T, c Cluster) {
	var ended atomic.Bool
	a := &Node{}
	b := &Node{OnAnswer: func(ctx context.Context, _ mesh.Peer, _ []byte) ([]byte, error) {
		<-ctx.Done() // the asker's patience reaches the answerer
		ended.Store(true)
		return nil, ctx.Err()
	}}
	pair(t, c, a, b)
	Until(t, "the answerer gives up too", func() bool { // a question may come too late to be answered at all
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if _, err := a.Ask(ctx, "b", nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("ask under a deadline: %v", err)
		}
		return ended.Load()
	})
}

func toldBeforeFrames(t *testing.T, c Cluster) {
	a, b := &Node{Name: "a"}, &Node{Name: "b"}
	b.OnFrame = func(mesh.Peer, mesh.Flow, []byte) {}
	ma, mb := c.Open(t, "a", 10, 1), c.Open(t, "b", 20, 2)
	a.Start(t, ma)
	b.Start(t, mb)
	Until(t, "a can send to b", func() bool { return ma.Send("b", mesh.Flow{Class: mesh.Push}, []byte("x")) == nil })
	Meet(t, a, b)
	if got := b.Complaints(); len(got) > 0 {
		t.Error(got)
	}
	Until(t, "a lists b, alive and with boot 20, and nobody else", func() bool { // a busy machine may suspect b for a moment
		peers := a.Peers()
		return len(peers) == 1 && peers[0].Node == "b" && peers[0].Boot == 20 && peers[0].State == mesh.Alive
	})
}

func farewells(t *testing.T, c Cluster) {
	a, b, d := &Node{Name: "a"}, &Node{Name: "b"}, &Node{Name: "d"}
	a.Start(t, c.Open(t, "a", 10, 1))
	b.Start(t, c.Open(t, "b", 20, 2))
	d.Start(t, c.Open(t, "d", 30, 3))
	Meet(t, a, b, d)
	d.Leave(mesh.Draining)
	for _, n := range []*Node{b, d} {
		start := time.Now()
		if err := n.Stop(); err != nil {
			t.Errorf("end of %s: %v", n.Name, err)
		}
		if took := time.Since(start); took > patience {
			t.Errorf("%s took %v to leave", n.Name, took)
		}
	}
	for name, want := range map[*Node]mesh.State{b: mesh.Restarting, d: mesh.Draining} {
		Until(t, fmt.Sprintf("%s is seen as %d", name.Name, want), func() bool {
			s := a.Peer(name.Name)
			return s.Peer.State == want && !s.Connected
		})
	}
	again := (&Node{Name: "b"}).Start(t, c.Open(t, "b", 21, 4))
	Meet(t, a, again)
	if p := a.Peer("b").Peer; p.Boot != 21 {
		t.Errorf("b came back with boot %d, want 21", p.Boot)
	}
}

func killed(t *testing.T, c Cluster) {
	a, b, d := &Node{Name: "a"}, &Node{Name: "b"}, &Node{Name: "d"}
	a.Start(t, c.Open(t, "a", 10, 1))
	b.Start(t, c.Open(t, "b", 20, 2))
	d.Start(t, c.Open(t, "d", 30, 3))
	Meet(t, a, b, d)
	c.Kill(b.Mesh)
	for _, n := range []*Node{a, d} {
		Until(t, fmt.Sprintf("%s finds b dead", n.Name), func() bool {
			s := n.Peer("b")
			return s.Peer.State == mesh.Dead && !s.Connected
		})
	}
	if err := a.Send("b", mesh.Flow{Class: mesh.Push}, nil); !errors.Is(err, mesh.ErrNoPeer) {
		t.Errorf("send to a dead node: %v, want ErrNoPeer", err)
	}
	again := (&Node{Name: "b"}).Start(t, c.Open(t, "b", 21, 4))
	Meet(t, a, d, again)
	for _, n := range []*Node{a, d} {
		if p := n.Peer("b").Peer; p.Boot != 21 || p.Bits != 4 {
			t.Errorf("%s sees b as %+v, want boot 21", n.Name, p)
		}
	}
}

func runEnds(t *testing.T, c Cluster) {
	a, b := &Node{}, &Node{}
	pair(t, c, a, b)
	for _, n := range []*Node{a, b} {
		if err := n.Stop(); err != nil {
			t.Errorf("Run of %s: %v, want nil when asked to stop", n.Name, err)
		}
	}
	if err := a.Send("b", mesh.Flow{Class: mesh.Push}, nil); err == nil {
		t.Error("a frame was taken after Run")
	}
}

func recv[T any](t *testing.T, ch <-chan T) T {
	t.Helper()
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case v := <-ch:
		return v
	case <-timer.C:
		t.Fatalf("nothing came within %v", patience)
		panic("unreachable")
	}
}
