package edgequery

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	maxOfName = 16  // streams with one certificate name, so that one edge cannot crowd out the others
	maxText   = 256 // bytes of a name or a reason
)

// Stream is the node's end of an edge's stream.
type Stream interface {
	Send(*regionv1.AnswerQuestionsResponse) error
	Recv() (*regionv1.AnswerQuestionsRequest, error)
	Context() context.Context
}

// edge is one stream.
type edge struct {
	name  string
	calls chan call     // unbuffered: an edge gets its next question after its answer
	ended chan struct{} // closed when the stream has ended
}

type call struct {
	question *regionv1.EdgeQuestion
	answer   chan *regionv1.EdgeAnswer // of size 1, because the caller may have left
}

// Serve sends questions to the edge with a name until its stream ends.
func (r *Relay) Serve(name string, stream Stream) error {
	e := &edge{name: name, calls: make(chan call), ended: make(chan struct{})}
	if !r.add(e) {
		return status.Errorf(codes.ResourceExhausted, "a node asks at most %d edges, and %d with one name", maxEdges, maxOfName)
	}
	defer r.remove(e)
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	answers := make(chan *regionv1.EdgeAnswer)
	go func() { cancel(receive(ctx, stream, answers)) }() // Recv returns at the latest when Serve has
	var waiting chan *regionv1.EdgeAnswer                 // nil unless the edge owes an answer
	for calls := e.calls; ; {
		select {
		case <-ctx.Done():
			return status.FromContextError(context.Cause(ctx)).Err()
		case c := <-calls:
			if err := stream.Send(&regionv1.AnswerQuestionsResponse{Question: c.question}); err != nil {
				return err
			}
			waiting = c.answer
			calls = nil
		case a := <-answers:
			if waiting == nil {
				return status.Error(codes.InvalidArgument, "an answer without a question")
			}
			waiting <- bounded(name, a)
			waiting = nil
			calls = e.calls
		}
	}
}

// bounded returns an edge's answer under its name, without unknown fields and long texts.
func bounded(name string, a *regionv1.EdgeAnswer) *regionv1.EdgeAnswer {
	if counts := a.GetCounts(); counts != nil {
		counts.ProtoReflect().SetUnknown(nil)
	}
	return &regionv1.EdgeAnswer{
		Edge: name, Done: a.GetDone(), Unconcerned: a.GetUnconcerned(), Reason: printable.Clip(a.GetReason(), maxText), Counts: a.GetCounts(),
	}
}

func receive(ctx context.Context, stream Stream, answers chan<- *regionv1.EdgeAnswer) error {
	for {
		req, err := stream.Recv()
		if err != nil {
			return err
		}
		select {
		case answers <- req.GetAnswer():
		case <-ctx.Done():
			return nil
		}
	}
}

// ask returns the edge's answer, or one that says why there is none.
func (e *edge) ask(ctx context.Context, q *regionv1.EdgeQuestion) *regionv1.EdgeAnswer {
	c := call{q, make(chan *regionv1.EdgeAnswer, 1)}
	for calls := e.calls; ; calls = nil {
		select {
		case calls <- c:
		case a := <-c.answer:
			return a
		case <-e.ended:
			return &regionv1.EdgeAnswer{Edge: e.name, Reason: "its connection has ended"}
		case <-ctx.Done():
			return &regionv1.EdgeAnswer{Edge: e.name, Reason: "it is connected, but does not answer"}
		}
	}
}

// add reports whether there is room for an edge.
func (r *Relay) add(e *edge) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	namesakes := 0
	for _, other := range r.edges {
		if other.name == e.name {
			namesakes++
		}
	}
	if len(r.edges) >= maxEdges || namesakes >= maxOfName {
		return false
	}
	r.edges = append(r.edges, e)
	return true
}

func (r *Relay) remove(e *edge) {
	close(e.ended)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.edges = slices.DeleteFunc(r.edges, func(other *edge) bool { return other == e })
}
