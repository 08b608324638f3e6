package edge

import (
	"os"
	"path/filepath"

	"github.com/firebreak-dev/firebreak/internal/host/system/boot"
)

// bootFile has a boot id. A partial one equals no boot's id, so its write need not be atomic.
const bootFile = "rendered-boot"

// recordBoot saves the host's boot, and reports whether the edge last ran in an earlier one.
func (e *Edge) recordBoot() (rebooted bool) {
	if e.cfg.Data == "" || len(e.cfg.Templates) == 0 {
		return false
	}
	path := filepath.Join(e.cfg.Data, bootFile)
	last, _ := os.ReadFile(path)
	_ = os.WriteFile(path, []byte(boot.ID()), 0o600) // without it, a reload at the next boot may fail once
	return len(last) > 0 && string(last) != boot.ID()
}
