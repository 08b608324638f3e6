package machine

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/table"
)

// AsRestored returns a machine from a checkpoint with the trait Restored, if its row has room for that.
func AsRestored(m table.Machine) table.Machine {
	if m.State == claim.Ended {
		return m
	}
	marked := m
	var err error
	marked.Metadata, err = trait.Edit(m.Metadata, func(t *trait.Traits) { t.Restored = true })
	if err != nil || checkSize(marked) != nil {
		return m
	}
	return marked
}

// WithoutRestored returns metadata without the trait Restored. It is cheap if the trait is absent.
func WithoutRestored(metadata string) string {
	if trait.IsRestored(metadata) {
		metadata, _ = trait.Edit(metadata, func(t *trait.Traits) { t.Restored = false }) // it has valid traits
	}
	return metadata
}
