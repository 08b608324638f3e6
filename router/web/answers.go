package web

import (
	"context"
	"errors"
	"net/http"
	"runtime/debug"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
)

const (
	sharedFor  = time.Second // an answer is reused for this time
	sharedTime = 5 * time.Second
	maxShared  = 1000
)

// answerCache lets identical requests at about the same time share one answer.
type answerCache struct {
	mu  sync.Mutex
	all map[string]*sharedAnswer
}

type sharedAnswer struct {
	done   chan struct{} // closed when the answer is there
	answer any
	err    error
}

// cached returns a handler that answers with the result of fn, which identical requests
// share.
func (h *handler) cached(fn func(ctx context.Context, r *http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		one, first := h.answers.get(r.URL.RequestURI())
		if first {
			go h.computeAnswer(one, r, fn)
		}
		select {
		case <-one.done:
			httpapi.Answer(w, one.answer, one.err)
		case <-r.Context().Done(): // other clients may still wait for the answer
		}
	}
}

var errBusy = status.Errorf(codes.ResourceExhausted, "rate limit reached for HTTP requests that query regions (%d a second): try again in a second", askRate)

// computeAnswer calls fn for all waiting clients. It goes on if the first client
// disconnects.
func (h *handler) computeAnswer(one *sharedAnswer, r *http.Request, fn func(context.Context, *http.Request) (any, error)) {
	defer func() {
		if p := recover(); p != nil {
			h.log.Error("panic in HTTP handler", "path", r.URL.Path, "panic", p, "stack", string(debug.Stack()))
			one.err = errors.New("internal error: see the router's log")
		}
		close(one.done)
		time.AfterFunc(sharedFor, func() { h.answers.remove(r.URL.RequestURI(), one) })
	}()
	if !h.budget.Allow() {
		one.err = errBusy
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), sharedTime)
	defer cancel()
	one.answer, one.err = fn(ctx, r)
}

// get returns the shared answer to a request. first is set if the caller has to compute it.
func (s *answerCache) get(question string) (one *sharedAnswer, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if one := s.all[question]; one != nil {
		return one, false
	}
	one = &sharedAnswer{done: make(chan struct{})}
	if s.all == nil {
		s.all = map[string]*sharedAnswer{}
	}
	if len(s.all) < maxShared {
		s.all[question] = one
	}
	return one, true
}

func (s *answerCache) remove(question string, one *sharedAnswer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all[question] == one {
		delete(s.all, question)
	}
}
