package edgequery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// peers is a mesh. A nil relay stands for a node that refuses the question.
type peers map[record.Node]*Relay

func (p peers) Peers() (out []mesh.Peer) {
	for node := range p {
		out = append(out, mesh.Peer{Node: node, State: mesh.Alive})
	}
	return out
}

func (p peers) Ask(ctx context.Context, to record.Node, question []byte) ([]byte, error) {
	if p[to] == nil {
		return nil, errors.New("unknown request type")
	}
	return p[to].Answer(ctx, "w1", question[1:])
}

// fakeEdge is a stream whose other end the test plays.
type fakeEdge struct {
	ctx       context.Context
	questions chan *regionv1.EdgeQuestion
	answers   chan *regionv1.EdgeAnswer
	leave     func()
	result    chan error // of Serve
}

func connect(t *testing.T, r *Relay, name string) *fakeEdge {
	e := &fakeEdge{questions: make(chan *regionv1.EdgeQuestion, 9), answers: make(chan *regionv1.EdgeAnswer), result: make(chan error, 1)}
	e.ctx, e.leave = context.WithCancel(t.Context())
	go func() { e.result <- r.Serve(name, e) }()
	synctest.Wait()
	return e
}

func (e *fakeEdge) Context() context.Context { return e.ctx }

func (e *fakeEdge) Send(m *regionv1.AnswerQuestionsResponse) error {
	e.questions <- m.GetQuestion()
	return nil
}

func (e *fakeEdge) Recv() (*regionv1.AnswerQuestionsRequest, error) {
	select {
	case a := <-e.answers:
		return &regionv1.AnswerQuestionsRequest{Answer: a}, nil
	case <-e.ctx.Done():
		return nil, e.ctx.Err()
	}
}

// answer answers the next question.
func (e *fakeEdge) answer(a *regionv1.EdgeAnswer) {
	<-e.questions
	e.answers <- a
}

func request(ignored ...string) *regionv1.AskEdgesRequest {
	return &regionv1.AskEdgesRequest{Question: &regionv1.EdgeQuestion{App: "web", Worker: "w1", Ids: []string{"m1"}}, IgnoredEdges: ignored}
}

func expect(t *testing.T, r *Relay, req *regionv1.AskEdgesRequest, want ...string) {
	t.Helper()
	reply, err := r.Ask(t.Context(), req)
	got := reply.GetSilentNodes()
	for _, a := range reply.GetAnswers() {
		got = append(got, strings.TrimSpace(fmt.Sprintln(a.GetEdge(), a.GetDone(), a.GetReason())))
	}
	if slices.Sort(got); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestEdgesAtAllNodesAnswerUnderTheirOwnNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := NewRelay(peers{})
		r := NewRelay(peers{"w2": other, "old": nil})
		go connect(t, r, "e1").answer(&regionv1.EdgeAnswer{Edge: "e2", Done: true})
		go connect(t, other, "e2").answer(&regionv1.EdgeAnswer{Reason: "\x1b" + strings.Repeat("x", 999)})
		expect(t, r, request(), "e1 true", "e2 false "+strings.Repeat("x", maxText), "old")
	})
}

func TestAHungEdgeIsNamedAndItsLateAnswerIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := NewRelay(peers{})
		r := NewRelay(peers{"w2": other})
		e := connect(t, other, "e1")
		for range 2 {
			expect(t, r, request(), "e1 false it is connected, but does not answer")
		}
		begun := time.Now()
		expect(t, r, request("e1"))
		if len(e.questions) != 1 || time.Since(begun) > 0 {
			t.Errorf("the edge has %d questions, and ignoring it took %v", len(e.questions), time.Since(begun))
		}
		go func() {
			e.answer(&regionv1.EdgeAnswer{Done: true})
			e.answer(&regionv1.EdgeAnswer{Reason: "not yet"})
		}()
		expect(t, r, request(), "e1 false not yet")
		e.leave()
		<-e.result
		expect(t, r, request())
	})
}

func TestStreamsAndQuestionsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRelay(peers{})
		for range maxOfName {
			connect(t, r, "greedy")
		}
		if err := <-connect(t, r, "greedy").result; status.Code(err) != codes.ResourceExhausted {
			t.Errorf("one stream too many: %v", err)
		}
		e := connect(t, r, "hasty")
		e.answers <- &regionv1.EdgeAnswer{Done: true}
		if err := <-e.result; status.Code(err) != codes.InvalidArgument {
			t.Errorf("an answer without a question: %v", err)
		}
		for _, ids := range [][]string{nil, slices.Repeat([]string{"m"}, maxIDs+1), {strings.Repeat("m", 9999)}} {
			req := request()
			req.Question.Ids = ids
			if _, err := r.Ask(t.Context(), req); status.Code(err) != codes.InvalidArgument {
				t.Errorf("%d ids: %v", len(ids), err)
			}
		}
	})
}

func TestARosterRepeatsOnlyARecentOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Roster{Routers: func() []string { return nil }}
		expectRecent := func(when string, want codes.Code) {
			t.Helper()
			if _, err := r.Recent(); status.Code(err) != want {
				t.Errorf("%s: got %v, want %v", when, err, want)
			}
		}
		expectRecent("at first", codes.NotFound)
		r.remember(&regionv1.ListEdgesResponse{})
		_, _ = r.List(t.Context())
		expectRecent("after a list and a failure", codes.OK)
		time.Sleep(recentFor + time.Second)
		expectRecent("later", codes.NotFound)
		_, _ = r.List(t.Context())
		expectRecent("after a failure", codes.Unavailable)
	})
}

func TestCountsPassTwoNodesWithoutUnknownFields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := NewRelay(peers{})
		edge := connect(t, other, "e1")
		go func() {
			if (<-edge.questions).GetCounts() {
				padded := &regionv1.EdgeCounts{Series: 1, Requests: 7}
				padded.ProtoReflect().SetUnknown([]byte{0xf8, 0x01, 0x01})
				edge.answers <- &regionv1.EdgeAnswer{Counts: padded}
			}
		}()
		req := request()
		req.Question.Counts = true
		reply, err := NewRelay(peers{"w2": other}).Ask(t.Context(), req)
		want := &regionv1.AskEdgesResponse{Answers: []*regionv1.EdgeAnswer{{Edge: "e1", Counts: &regionv1.EdgeCounts{Series: 1, Requests: 7}}}}
		if err != nil || !proto.Equal(reply, want) {
			t.Errorf("got %v, %v; want %v", reply, err, want)
		}
	})
}
