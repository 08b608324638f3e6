package jsonapi

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

var errGone = errors.New("gone")

// deaf is a connection whose client reads nothing.
type deaf struct{ http.ResponseWriter }

func (deaf) Write([]byte) (int, error)        { return 0, errGone }
func (deaf) FlushError() error                { return errGone }
func (deaf) SetWriteDeadline(time.Time) error { return nil }

// A failed write ends a watch. An HTTP client sends no further requests, so the watch
// must not wait for one.
func TestWatchOfRowsEndsWhenNobodyReads(t *testing.T) {
	h := newHandler(Config{})
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api/v1/watch?app=web", nil)
	s := newRowStream(h.Stream(deaf{httptest.NewRecorder()}, r))
	synced := &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}}
	if err := s.Send(synced); !errors.Is(err, errGone) {
		t.Fatalf("sent: %v", err)
	}
	if _, err := s.Recv(); err == nil {
		t.Error("it goes on receiving")
	}
}
