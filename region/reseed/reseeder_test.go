package reseed_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/region/reseed"
)

func TestOnlyALoneNodeWithoutDataFollowsALaterGeneration(t *testing.T) {
	later := gossip.Generation{Number: 2, Bits: 8}
	for name, c := range map[string]struct {
		blank     bool
		connected int
		met       gossip.Generation
		follows   bool
	}{
		"without data":        {blank: true, met: later, follows: true},
		"with data":           {met: later},
		"with peers":          {blank: true, connected: 1, met: later},
		"no later generation": {blank: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir := reseed.Dir(t.TempDir())
			log := slog.New(slog.DiscardHandler)
			start, err := reseed.Open(dir, gossip.Generation{Number: 1, Bits: 7}, log)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			err = reseed.New(reseed.Config{
				Blank: func() bool { return c.blank }, Connected: func() int { return c.connected },
				LaterGeneration: func() gossip.Generation { return c.met }, Now: time.Now, Logger: log,
			}, start).Run(ctx)
			if errors.Is(err, reseed.ErrRestart) != c.follows || (dir.Generation() == later.String()) != c.follows {
				t.Errorf("%s: Run returns %v, and the next generation is %q", name, err, dir.Generation())
			}
		})
	}
}
