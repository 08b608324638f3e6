//go:build integration

package join_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/loopback"
	"github.com/firebreak-dev/firebreak/internal/ops/join"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

func TestOneCommandMovesAllUnitsOfTheFirstHost(t *testing.T) {
	first := newFleet(t)
	h := newHost(t, "h2")
	h.join(newToken(t, "--region", "iad"))
	first.ip = loopback.Host()
	for _, changed := range []bool{true, false} {
		results, err := join.JoinAll(first.enter(), first.config(token.Token{}))
		must(t, err)
		for _, r := range results {
			if !r.Ready || r.Changed != changed || !strings.HasPrefix(r.Address, first.ip+":") {
				t.Errorf("%+v", r)
			}
		}
	}
	patiently.Until(t, "the other host and the context follow", func() error {
		r := exectest.Run(t, command("status"))
		if learned := h.read("tls/region.learned.json"); r.Code != 0 || !strings.Contains(learned, first.ip+":7501") {
			return fmt.Errorf("%v\n%s", r, learned)
		}
		return nil
	})
}
