package rpc_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// quickly fails the test if every attempt to stop takes long. A stop that is
// blocked takes 3 s. On a busy machine single attempts may be slow as well.
func quickly(t *testing.T, stop func() time.Duration) {
	t.Helper()
	took := stop()
	for try := 1; took > 2*time.Second; try++ {
		if try == 5 {
			t.Fatalf("the stop took %v", took)
		}
		took = stop()
	}
}

func TestOpenWatchesDoNotHoldUpAStop(t *testing.T) {
	quickly(t, func() time.Duration { return stopWithAWatch(t) })
}

func stopWithAWatch(t *testing.T) time.Duration {
	t.Helper()
	p, h, lis := newPKI(t), newHandler(), tcp(t)
	_, stop := serve(t, rpc.ServerConfig{Identity: p.source(nodeID)}, h, lis)
	w, err := dial(t, lis.Addr().String(), p.source(operatorID)).Watch(deadline(t))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Recv(); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	if err := stop(); err != nil {
		t.Errorf("Serve: %v", err)
	}
	took := time.Since(start)
	switch cause := <-h.gone; {
	case errors.Is(cause, context.Canceled) && took > 200*time.Millisecond:
		took = time.Hour // the connection ended before the server could send its reason; try again
	case cause == nil || errors.Is(cause, context.Canceled):
		t.Errorf("the handler does not learn why: %v", cause)
	}
	if _, err := w.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("the watcher sees %v, want UNAVAILABLE so that it tries another node", err)
	}
	return took
}

func TestStreamThatWaitsForItsClientDoesNotHoldUpAStop(t *testing.T) {
	quickly(t, func() time.Duration { return stopWithAStream(t) })
}

func stopWithAStream(t *testing.T) time.Duration {
	t.Helper()
	p, h, lis := newPKI(t), newHandler(), tcp(t)
	_, stop := serve(t, rpc.ServerConfig{Identity: p.source(nodeID)}, h, lis)
	s, err := dial(t, lis.Addr().String(), p.source(operatorID)).Reconcile(deadline(t))
	if err != nil {
		t.Fatal(err)
	}
	<-h.caller
	start := time.Now()
	if err := stop(); err != nil {
		t.Errorf("Serve: %v", err)
	}
	took := time.Since(start)
	<-h.gone
	if _, err := s.CloseAndRecv(); status.Code(err) != codes.Unavailable {
		t.Errorf("the client sees %v, want UNAVAILABLE", err)
	}
	return took
}

func TestCallInHandIsAnsweredBeforeAStop(t *testing.T) {
	quickly(t, func() time.Duration { return stopWithACall(t) })
}

// stopWithACall ignores the result if the stop took longer than calls may take.
func stopWithACall(t *testing.T) time.Duration {
	t.Helper()
	p, h, lis := newPKI(t), newHandler(), tcp(t)
	h.caller = make(chan identity.ID) // Publish blocks until the test reads from this channel
	_, stop := serve(t, rpc.ServerConfig{Identity: p.source(nodeID)}, h, lis)
	c := dial(t, lis.Addr().String(), p.source(operatorID))
	answered := make(chan error, 1)
	go func() {
		_, err := c.Publish(deadline(t), &regionpb.PublishRequest{})
		answered <- err
	}()
	h.started.Wait()
	start, stopped := time.Now(), make(chan error, 1)
	go func() { stopped <- stop() }()
	early := false
	select {
	case err := <-stopped:
		early = true
		stopped <- err
	case <-time.After(600 * time.Millisecond): // longer than the time for streams
	}
	<-h.caller
	answer := <-answered
	took := time.Since(start)
	if took <= 2*time.Second && (early || answer != nil) {
		t.Errorf("stopped with a call in hand: %v; the call: %v", early, answer)
	}
	if err := <-stopped; err != nil {
		t.Errorf("Serve: %v", err)
	}
	return took
}

// A reseed stops the node as soon as its call returns, and a busy host sends the reply late.
func TestReplyThatIsStillBeingSentSurvivesAStop(t *testing.T) {
	quickly(t, func() time.Duration { return stopWithAReply(t) })
}

// stopWithAReply ignores the result if this machine was too slow for the time that replies get.
func stopWithAReply(t *testing.T) time.Duration {
	t.Helper()
	p, h, lis := newPKI(t), newHandler(), &stalling{Listener: tcp(t)}
	h.caller = make(chan identity.ID)
	_, stop := serve(t, rpc.ServerConfig{Identity: p.source(nodeID)}, h, lis)
	c := dial(t, lis.Addr().String(), p.source(operatorID))
	answered, stopped := make(chan error, 1), make(chan error, 1)
	go func() {
		_, err := c.Publish(deadline(t), &regionpb.PublishRequest{})
		answered <- err
	}()
	h.started.Wait()
	lis.stall.Lock()
	start := time.Now()
	<-h.caller
	go func() { stopped <- stop() }()
	time.AfterFunc(400*time.Millisecond, lis.stall.Unlock) // longer than the time for streams
	answer := <-answered
	late := time.Since(start) >= time.Second
	if err := <-stopped; err != nil {
		t.Errorf("Serve: %v", err)
	}
	if answer != nil && late {
		return time.Hour
	} else if answer != nil {
		t.Errorf("the call has returned, and its client sees %v", answer)
	}
	return 0
}

// stalling is a listener whose connections write nothing while stall is locked.
type stalling struct {
	net.Listener
	stall sync.RWMutex
}

func (l *stalling) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return stallingConn{c, &l.stall}, err
}

type stallingConn struct {
	net.Conn
	stall *sync.RWMutex
}

func (c stallingConn) Write(b []byte) (int, error) {
	c.stall.RLock()
	defer c.stall.RUnlock()
	return c.Conn.Write(b)
}
