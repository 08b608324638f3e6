package catalog

import (
	"context"
	"io"
	"testing"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// finiteStream delivers a number of messages, and then ends.
type finiteStream struct {
	watchStream
	left int
}

func (s *finiteStream) Recv() (*routerv1.WatchResponse, error) {
	if s.left == 0 {
		return nil, io.EOF
	}
	s.left--
	return &routerv1.WatchResponse{}, nil
}

func TestASessionThatEndsQueuesNoFurtherMessage(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	messages := make(chan *routerv1.WatchResponse, 100)
	_ = receive(ctx, &finiteStream{left: cap(messages)}, pipe{messages: messages})
	if len(messages) > 0 {
		t.Errorf("%d of %d messages were queued, with gaps between them", len(messages), cap(messages))
	}
}
