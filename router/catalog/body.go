package catalog

import (
	"io"
	"net/http"
	"sync"
)

// sharedBody is the body of a request that may be sent to several machines in turn. An
// attempt closes the body even if it read nothing. So Close only closes the real body once
// no other attempt follows.
type sharedBody struct {
	body io.ReadCloser // nil for none

	mu     sync.Mutex
	closed bool // by the current attempt
	final  bool // no other attempt follows
}

func newSharedBody(body io.ReadCloser) *sharedBody {
	if body == http.NoBody {
		body = nil
	}
	return &sharedBody{body: body, closed: true}
}

// next returns the body for the next attempt.
func (h *sharedBody) next() io.ReadCloser {
	if h.body == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = false
	return h
}

func (h *sharedBody) Read(p []byte) (int, error) { return h.body.Read(p) }

func (h *sharedBody) Close() error {
	h.mu.Lock()
	h.closed = true
	last := h.final
	h.mu.Unlock()
	if last {
		return h.body.Close()
	}
	return nil
}

// release must be called when no other attempt follows.
func (h *sharedBody) release() {
	h.mu.Lock()
	h.final = true
	closed := h.closed
	h.mu.Unlock()
	if closed && h.body != nil {
		_ = h.body.Close()
	}
}
