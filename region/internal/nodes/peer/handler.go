package peer

import (
	"context"
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
)

// Answer answers one kind of question. `body` is the question without its tag.
type Answer func(ctx context.Context, from record.Node, body []byte) ([]byte, error)

// HandlerConfig configures a Handler.
type HandlerConfig struct {
	Runner    *runner.Runner                      // replication; gets all frames, and the questions with runner.QuestionTag
	Answers   map[byte]Answer                     // by tag
	Observers []func(p mesh.Peer, connected bool) // called in order, after Runner, when a peer changes
	Metrics   prometheus.Registerer               // nil leaves metrics unregistered
}

// Handler implements [mesh.Handler] for a region node. Safe for concurrent use.
type Handler struct {
	cfg         HandlerConfig
	strayFrames prometheus.Counter
}

// NewHandler returns a handler.
func NewHandler(cfg HandlerConfig) *Handler {
	return &Handler{cfg: cfg, strayFrames: promauto.With(cfg.Metrics).NewCounter(prometheus.CounterOpts{
		Name: "firebreak_region_stray_frames_total",
		Help: "Replication messages dropped because they are for a database that region nodes do not have.",
	})}
}

// Frame implements [mesh.Handler].
func (h *Handler) Frame(from mesh.Peer, flow mesh.Flow, frame []byte) {
	if flow.Shard != "" {
		h.strayFrames.Inc()
		return
	}
	h.cfg.Runner.Frame(from, flow.Class, frame)
}

// PeerChanged implements [mesh.Handler].
func (h *Handler) PeerChanged(p mesh.Peer, connected bool) {
	h.cfg.Runner.PeerChanged(p, connected)
	for _, observe := range h.cfg.Observers {
		observe(p, connected)
	}
}

// Answer implements [mesh.Handler].
func (h *Handler) Answer(ctx context.Context, from mesh.Peer, question []byte) ([]byte, error) {
	if len(question) == 0 {
		return nil, errors.New("empty request from a peer")
	}
	if question[0] == runner.QuestionTag {
		return h.cfg.Runner.Answer(ctx, from, question)
	}
	answer, ok := h.cfg.Answers[question[0]]
	if !ok {
		return nil, fmt.Errorf("unknown request type %#x", question[0])
	}
	return answer(ctx, from.Node, question[1:])
}
