package rpc_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// stoppable is a server and its client in a synctest bubble.
type stoppable struct {
	t       *testing.T
	handler *handler
	client  regionpb.RegionServiceClient
	network *slowListener
	stop    func() error
}

func testStop(t *testing.T, test func(*testing.T, stoppable)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := stoppable{t: t, handler: newHandler(), network: &slowListener{Listener: bufconn.Listen(1 << 16)}}
		s.handler.caller = make(chan identity.ID) // a handler blocks until the test reads from this channel
		_, s.stop = serve(t, rpc.ServerConfig{Local: true, Fleet: "acme"}, s.handler, s.network)
		pipe, err := s.network.DialContext(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		conn, err := rpc.Over(pipe)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		s.client = regionpb.NewRegionServiceClient(conn)
		test(t, s)
	})
}

func (s stoppable) stopWithin(limit time.Duration) {
	s.t.Helper()
	start := time.Now()
	if err := s.stop(); err != nil {
		s.t.Errorf("Serve: %v", err)
	}
	if took := time.Since(start); took > limit {
		s.t.Errorf("the stop took %v, want at most %v", took, limit)
	}
}

// beginCall returns once the handler of a call runs. The channel gets the call's result.
func (s stoppable) beginCall() <-chan error {
	answered := make(chan error, 1)
	go func() {
		_, err := s.client.Publish(deadline(s.t), &regionpb.PublishRequest{})
		answered <- err
	}()
	synctest.Wait()
	return answered
}

func TestOpenWatchesDoNotHoldUpAStop(t *testing.T) {
	testStop(t, func(t *testing.T, s stoppable) {
		w, err := s.client.Watch(deadline(t))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Recv(); err != nil {
			t.Fatal(err)
		}
		s.stopWithin(250 * time.Millisecond)
		if cause := <-s.handler.gone; cause == nil || errors.Is(cause, context.Canceled) {
			t.Errorf("the handler does not learn why: %v", cause)
		}
		if _, err := w.Recv(); status.Code(err) != codes.Unavailable {
			t.Errorf("the watcher sees %v, want UNAVAILABLE so that it tries another node", err)
		}
	})
}

func TestStreamThatWaitsForItsClientDoesNotHoldUpAStop(t *testing.T) {
	testStop(t, func(t *testing.T, s stoppable) {
		stream, err := s.client.Reconcile(deadline(t))
		if err != nil {
			t.Fatal(err)
		}
		<-s.handler.caller
		s.stopWithin(250 * time.Millisecond)
		if _, err := stream.CloseAndRecv(); status.Code(err) != codes.Unavailable {
			t.Errorf("the client sees %v, want UNAVAILABLE", err)
		}
	})
}

func TestRunningCallIsAnsweredBeforeAStop(t *testing.T) {
	testStop(t, func(t *testing.T, s stoppable) {
		answered := s.beginCall()
		time.AfterFunc(2*time.Second, func() { <-s.handler.caller })
		s.stopWithin(3 * time.Second)
		if err := <-answered; err != nil {
			t.Errorf("the client sees %v", err)
		}
	})
}

// A reseed stops the node as soon as its call returns, and a busy host sends the reply late.
func TestReplyThatIsStillBeingSentSurvivesAStop(t *testing.T) {
	testStop(t, func(t *testing.T, s stoppable) {
		answered := s.beginCall()
		s.network.stalledUntil.Store(time.Now().Add(900 * time.Millisecond).UnixNano())
		<-s.handler.caller
		s.stopWithin(1250 * time.Millisecond)
		if err := <-answered; err != nil {
			t.Errorf("the call has returned, and its client sees %v", err)
		}
	})
}

// slowListener's connections write nothing before stalledUntil.
type slowListener struct {
	*bufconn.Listener
	stalledUntil atomic.Int64 // Unix nanoseconds
}

func (l *slowListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return slowConn{c, l}, err
}

type slowConn struct {
	net.Conn
	listener *slowListener
}

func (c slowConn) Write(b []byte) (int, error) {
	<-time.After(time.Until(time.Unix(0, c.listener.stalledUntil.Load())))
	return c.Conn.Write(b)
}
