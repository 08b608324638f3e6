package kubernetes

import (
	"bufio"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
)

const (
	// The server ends a watch after this time, or up to twice as long. Without pings, only that end shows
	// that the connection lives.
	pingedWatch   = 25 * time.Second
	unpingedWatch = 3 * time.Second

	// relistAfter bounds the harm of a watch that stays open but misses changes, as after a restore of etcd.
	relistAfter = 2 * time.Minute

	forbiddenPause = 2 * time.Second
)

var (
	errListIsOld = errors.New("it is time for a new list")
	errNoWatch   = errors.New("the Kubernetes API server ends each watch at once: " + checkServer + ", and any proxy before it")
)

// follower keeps one namespace of a view up to date.
type follower struct {
	client    *client
	view      *view
	namespace string
}

// run returns only with an error.
func (f follower) run(ctx context.Context) error {
	var ends earlyEnds
	for {
		began := time.Now()
		err := f.listAndWatch(ctx)
		switch {
		case agent.Status(err) == http.StatusForbidden:
			f.view.replace(f.namespace, &namespace{forbidden: err})
			if err := backoff.Wait(ctx, forbiddenPause); err != nil {
				return err
			}
		case errors.Is(err, errListIsOld):
			ends = 0
		case agent.Status(err) != http.StatusGone || ends.tooMany(began):
			return err
		}
	}
}

// listAndWatch uses a list only once its watches are open, because RBAC may allow one without the other.
func (f follower) listAndWatch(ctx context.Context) error {
	objects, cursors, err := f.client.listNamespace(ctx, f.namespace)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	var streams []stream
	for _, at := range cursors {
		s, err := f.open(ctx, at)
		if err != nil {
			return err
		}
		defer s.close()
		streams = append(streams, s)
	}
	f.view.replace(f.namespace, &namespace{objects: objects})
	for i, at := range cursors {
		group.Go(func() error { return f.follow(ctx, at, streams[i]) })
	}
	return group.Wait()
}

// follow reads a watch, and resumes it whenever the server ends it.
func (f follower) follow(ctx context.Context, at *cursor, s stream) error {
	listed := time.Now()
	var ends earlyEnds
	for {
		began := time.Now()
		err := f.read(at, s)
		switch {
		case err != nil:
			return err
		case ends.tooMany(began):
			return errNoWatch
		case time.Since(listed) > relistAfter:
			return errListIsOld
		}
		if s, err = f.open(ctx, at); err != nil {
			return err
		}
	}
}

// stream is an open watch.
type stream struct {
	body   io.ReadCloser
	cancel context.CancelFunc
}

func (s stream) close() {
	s.cancel()
	s.body.Close()
}

func (f follower) open(ctx context.Context, at *cursor) (stream, error) {
	length := unpingedWatch
	if at.pinged {
		length = pingedWatch
	}
	length = (length + rand.N(length)).Truncate(time.Second)
	ctx, cancel := context.WithTimeout(ctx, length+answerTimeout)
	response, err := f.client.get(ctx, at, url.Values{
		"watch": {"true"}, "allowWatchBookmarks": {"true"},
		"resourceVersion": {at.version}, "timeoutSeconds": {strconv.Itoa(int(length.Seconds()))},
	})
	if err != nil {
		cancel()
		return stream{}, err
	}
	return stream{response.Body, cancel}, nil
}

// read applies the events of a watch, and closes it. It returns nil if the server has ended it.
func (f follower) read(at *cursor, s stream) error {
	defer s.close()
	lines := bufio.NewScanner(s.body)
	lines.Buffer(nil, maxAnswer)
	for lines.Scan() && lines.Err() == nil { // a broken connection leaves half a line
		e, err := decodeEvent(lines.Bytes())
		if err != nil {
			return err
		}
		at.version = e.Object.Metadata.ResourceVersion
		if e.Type != "BOOKMARK" {
			f.view.apply(f.namespace, at.resource, e)
		}
	}
	if err := lines.Err(); err != nil {
		return f.client.explain(err)
	}
	return nil
}

// earlyEnds counts the attempts in a row that have ended within a second. Repeating those for ever would
// load the server, and pass an old view for a current one.
type earlyEnds int

// tooMany counts an attempt that has just ended.
func (e *earlyEnds) tooMany(began time.Time) bool {
	*e++
	if time.Since(began) >= time.Second {
		*e = 0
	}
	return *e > 3
}
