package proof

import (
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Deploy counts the requests that a bad deploy in one of three regions fails, at proxies with and
// without a home.
func Deploy(ctx context.Context, cfg Config) (Table, error) {
	table := Table{{"the proxy's home", "failed requests"}}
	spec := devfleet.Spec{Regions: []fleet.Region{near, far, "nrt"}, Workers: 1, Globals: 1, Routers: 1}
	err := withMachines(ctx, cfg, spec, func(s *stage) error {
		if err := s.faults.Do(ctx, fault.Command{Kind: fault.BadDeploy, Target: fault.Target{Region: far}}, cfg.Say); err != nil {
			return err
		}
		for _, c := range []struct {
			name string
			home fleet.Region
		}{{"another region", near}, {"none", ""}, {"the broken region", far}} {
			counts, err := s.TryDeploy(ctx, c.home)
			if err != nil {
				return err
			}
			table = append(table, []string{c.name, devfleet.OutOf(counts.Failed, counts.Requests)})
			if c.home == near && counts.Failed+counts.LeftRegion > 0 {
				return fmt.Errorf("at a proxy in another region: %v", counts)
			}
			if c.home != near && counts.Failed == 0 {
				return fmt.Errorf("the deploy did no harm at a proxy whose home is %s, so the experiment shows nothing", c.name)
			}
		}
		return nil
	})
	return table, err
}
