package corrosionapi

import (
	"net/http"
	"strconv"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

// stream writes JSON lines. If the client does not read for too long, writing fails.
// The caller must then abort the response, because the client would take an orderly end
// for the end of the data.
type stream struct {
	w     http.ResponseWriter
	stall time.Duration
	buf   []byte
	err   error
}

// flushAt is the number of buffered bytes after which they are sent.
const flushAt = 32 << 10

// beginStream writes the headers. Clients wait for them, so the caller must flush soon.
func (h *Handler) beginStream(w http.ResponseWriter) *stream {
	w.Header()["Content-Type"] = nil
	httpd.Unbuffered(w)
	w.WriteHeader(http.StatusOK)
	return &stream{w: w, stall: h.Stall}
}

func (s *stream) line(b []byte) {
	s.buf = append(s.buf, b...)
	if len(s.buf) >= flushAt {
		s.flush()
	}
}

func (s *stream) flush() {
	if s.err == nil {
		s.err = httpd.Send(s.w, s.buf, s.stall)
	}
	s.buf = s.buf[:0]
}

func (s *stream) columns(names []string) {
	s.line(append(jsonvalue.AppendList([]byte(`{"columns":`), names, jsonvalue.AppendText), "}\n"...))
}

func (s *stream) row(id uint64, cells []record.Value) error {
	b := strconv.AppendUint([]byte(`{"row":[`), id, 10)
	s.line(append(jsonvalue.AppendRow(append(b, ','), cells), "]}\n"...))
	return s.err
}
