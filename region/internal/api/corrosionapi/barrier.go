package corrosionapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/region/actor"
)

// defaultWait limits how long ?after= waits if ?after_timeout= is missing.
const defaultWait = 5 * time.Second

// waitAfter waits until this node has received the writes in ?after=. If it fails, it
// writes the error response and returns false.
func (h *Handler) waitAfter(w http.ResponseWriter, r *http.Request) bool {
	wait, err := secondsParameter(r, "after_timeout", defaultWait)
	if err != nil {
		writeError(w, http.StatusBadRequest, err)
		return false
	}
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()
	for _, text := range r.URL.Query()["after"] {
		for one := range strings.SplitSeq(text, ",") {
			if status, err := h.waitForWrite(ctx, strings.TrimSpace(one)); err != nil {
				writeError(w, status, err)
				return false
			}
		}
	}
	return true
}

// waitForWrite waits for one write. If it fails, it returns the HTTP status for the
// error.
func (h *Handler) waitForWrite(ctx context.Context, text string) (int, error) {
	write, err := actor.ParseWrite(text)
	if err != nil {
		return http.StatusBadRequest, fmt.Errorf("after %w", err)
	}
	writer, err := h.Node.Incarnation(ctx, write.Actor)
	if err == nil {
		err = h.Node.WaitPosition(ctx, record.Position{Incarnation: writer, Sequence: write.Version})
	}
	switch {
	case errors.As(err, new(*actor.UnknownError)):
		return http.StatusNotFound, err
	case errors.Is(err, context.DeadlineExceeded):
		return http.StatusGatewayTimeout, fmt.Errorf("version %d of actor %v was not received in time", write.Version, write.Actor)
	case err != nil:
		return http.StatusServiceUnavailable, fmt.Errorf("version %d of actor %v was not received: %w", write.Version, write.Actor, err)
	}
	return 0, nil
}
