package watch_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	"github.com/firebreak-dev/firebreak/region/table"
)

func TestAReplacementIsSentBeforeTheMachineThatItReplaces(t *testing.T) {
	for word, withdraw := range map[string]func(*table.Machine){
		"+m1 unroutable": func(m *table.Machine) { m.State = claim.Stopping },
		"+m1":            func(m *table.Machine) { m.Metadata = `{"firebreak":{"weight":0}}` },
		"-m1": func(m *table.Machine) {
			m.State = claim.Ended
			m.Why = claim.Withdrawn
		},
	} {
		t.Run(word, func(t *testing.T) {
			n := start(t, &memstore.Disk{})
			old := mach("m1", "web")
			n.put(old)
			c := n.watch(app(1, "web"))
			_, position := c.until(synced)

			withdraw(&old)
			n.put(old, mach("m2", "web"))
			got, _ := c.until(says(word))
			want(t, got, "+m2", word)

			got, _ = n.watch(app(1, "web", position...)).until(synced)
			want(t, got, "+m2", word, "synced")
		})
	}
}
