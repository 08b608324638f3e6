package httpapi

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"sync"

	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
)

// Stream writes events as lines of JSON, or as server-sent events with ids.
type Stream struct {
	a      *API
	w      http.ResponseWriter
	r      *http.Request
	events bool
	buf    []byte // events that Add has not sent yet

	mu    sync.Mutex // protects begun and err, and keeps keepalives out of events
	begun bool       // something was sent
	err   error      // first error of sending
}

// flushAt is the size in bytes at which Add sends the buffered events.
const flushAt = 32 << 10

// Stream starts a streamed response. It sends nothing yet, so the response may
// still become an error.
func (a *API) Stream(w http.ResponseWriter, r *http.Request) *Stream {
	s := &Stream{a: a, w: w, r: r}
	s.events = strings.Contains(r.Header.Get("Accept"), "text/event-stream")
	kind := "application/x-ndjson"
	if s.events {
		kind = "text/event-stream"
	}
	w.Header().Set("Content-Type", kind)
	w.Header().Set("Cache-Control", "no-store")
	httpd.Unbuffered(w)
	return s
}

// Send sends one event after the buffered ones. id may be empty. Only
// server-sent events use id and name.
func (s *Stream) Send(id, name string, data []byte) error {
	_ = s.Add(id, name, data)
	return s.Flush()
}

// Add buffers one event and sends the buffer when it is large enough.
func (s *Stream) Add(id, name string, data []byte) error {
	b := s.buf
	if s.events {
		if id != "" {
			b = append(append(append(b, "id: "...), id...), '\n')
		}
		b = append(append(append(b, "event: "...), name...), "\ndata: "...)
		b = append(append(b, data...), "\n\n"...)
	} else {
		b = append(append(b, data...), '\n')
	}
	if s.buf = b; len(b) < flushAt {
		return nil
	}
	return s.Flush()
}

// Flush sends the buffered events.
func (s *Stream) Flush() error {
	b := s.buf
	s.buf = nil // free the memory: the stream may be silent for a long time
	s.mu.Lock()
	defer s.mu.Unlock()
	s.begun = true
	s.write(b)
	return s.err
}

// write sends b unless a write has failed before. The caller holds s.mu.
func (s *Stream) write(b []byte) {
	if s.err == nil {
		s.err = httpd.Send(s.w, b, stall)
	}
}

// Context returns a context that ends when the client disconnects.
func (s *Stream) Context() context.Context { return s.r.Context() }

// Begun reports whether something was sent.
func (s *Stream) Begun() bool { return s.begun }

// Finish ends the stream. If err is set, it is the last event, or the response if nothing was sent
// yet. If the client does not read, Finish aborts the connection.
func (s *Stream) Finish(err error) {
	switch {
	case errors.Is(s.err, os.ErrDeadlineExceeded):
		s.a.cfg.Logger.Info("disconnected a client that stopped reading", "path", s.r.URL.Path, "client", s.r.RemoteAddr, "after", stall)
		panic(http.ErrAbortHandler)
	case s.err != nil, s.r.Context().Err() != nil:
		panic(http.ErrAbortHandler)
	case err != nil && !s.begun:
		Fail(s.w, err)
	case err != nil:
		obj := errorObject(status.Code(err).String(), err)
		_ = s.Send("", "error", obj[:len(obj)-1])
	}
}
