package benchload

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// watcher writes machines and waits for their events.
type watcher struct {
	*publisher
	routers places
	stop    context.CancelFunc
	awaited sync.Map      // from the image of a machine to a chan struct{}, which its event closes
	ended   chan struct{} // closed when the watch has ended
	err     error         // why the watch ended; set before ended is closed
}

func openWatch(ctx context.Context, cfg Config) (operations, error) {
	routers, err := cfg.Target.dial(client.Router)
	if err != nil {
		return nil, err
	}
	p, err := newPublisher(cfg)
	if err != nil {
		return nil, errors.Join(err, routers.close())
	}
	follow, stop := context.WithCancel(ctx)
	w := &watcher{publisher: p, routers: routers, stop: stop, ended: make(chan struct{})}
	limit := time.AfterFunc(cfg.Timeout, stop)
	stream, err := w.open(follow)
	if !limit.Stop() {
		err = fmt.Errorf("the watch of app %s did not sync within %v", cfg.App, cfg.Timeout)
	}
	if err != nil {
		stop()
		return nil, errors.Join(at(routers[0], err), p.nodes.close(), routers.close(), ctx.Err())
	}
	go func() {
		defer close(w.ended)
		w.err = at(routers[0], w.follow(stream))
	}()
	return w, nil
}

// open returns a watch once it has all machines of the app, because events come only
// after that.
func (w *watcher) open(ctx context.Context) (routerv1.RouterService_WatchClient, error) {
	stream, err := routerv1.NewRouterServiceClient(w.routers[0].conn).Watch(ctx)
	if err != nil {
		return nil, err
	}
	hello := &routerv1.WatchHello{Client: w.run}
	// If the stream is broken, Recv says why.
	_ = stream.Send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Hello{Hello: hello}})
	_ = stream.Send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: w.app}})
	for {
		ev, err := stream.Recv()
		if err != nil || ev.GetAppSynced() != nil {
			return stream, err
		}
	}
}

// follow reads the watch, and wakes the operations whose events come.
func (w *watcher) follow(stream routerv1.RouterService_WatchClient) error {
	for {
		ev, err := stream.Recv()
		if err != nil {
			return err
		}
		if seen, ok := w.awaited.LoadAndDelete(ev.GetMachine().GetImage()); ok {
			close(seen.(chan struct{}))
		}
	}
}

func (w *watcher) do(ctx context.Context, i uint64, due time.Time) error {
	seen := make(chan struct{})
	w.awaited.Store(w.image(i), seen)
	defer w.awaited.Delete(w.image(i))
	if err := w.publisher.do(ctx, i, due); err != nil {
		return err
	}
	select {
	case <-seen:
		return nil
	case <-w.ended:
		return fmt.Errorf("the watch closed: %w", w.err)
	case <-ctx.Done():
		return fmt.Errorf("%s was written, but the watch did not report it: %w", w.nodes.turn(i).name, ctx.Err())
	}
}

func (w *watcher) close(ctx context.Context) error {
	w.stop()
	<-w.ended
	return errors.Join(w.publisher.close(ctx), w.routers.close())
}
