package corrosion

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Stepper is the follower of one table without goroutines, so that a test chooses the order of events.
type Stepper struct{ m *mirror }

// Hook is called before each request, and after each write. Its error is a crash at that point.
type Hook func(point string) error

type hooked struct {
	database
	hook Hook
}

func (h hooked) query(ctx context.Context, s statement) ([][]record.Value, error) {
	if err := h.hook("read " + h.String()); err != nil {
		return nil, err
	}
	return h.database.query(ctx, s)
}

func (h hooked) exec(ctx context.Context, s []statement) ([]int64, error) {
	if err := h.hook("write " + h.String()); err != nil {
		return nil, err
	}
	affected, err := h.database.exec(ctx, s)
	if err == nil {
		err = h.hook("wrote " + h.String())
	}
	return affected, err
}

func NewStepper(ctx context.Context, cfg Config, hook Hook) (Stepper, error) {
	f := &follower{cfg: cfg.withDefaults()}
	l, err := f.begin(ctx, true)
	if err != nil {
		return Stepper{}, err
	}
	p := l.pairs[0]
	for _, t := range []*table{p.from, p.to, &p.agreed.table} {
		t.db = hooked{t.db, hook}
	}
	return Stepper{newMirror(f.cfg, p)}, nil
}

func (s Stepper) Sweep(ctx context.Context) error {
	_, err := s.m.sweep(ctx)
	return err
}

// Changed handles an event of the stream that announces a change or a delete.
func (s Stepper) Changed(ctx context.Context, id string) error {
	s.m.backlog.mark(keyOf([]record.Value{record.Of(id)}), true)
	return s.m.drain(ctx)
}

var ErrBehind = errBehind
