package installation

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"

	"github.com/firebreak-dev/firebreak/internal/host/system/firewall"
)

// removeFirewall opens the ports that the worker daemon has closed.
func (l Layout) removeFirewall(ctx context.Context) error {
	if !l.Units || l.Owner == nil {
		return nil
	}
	out, err := exec.CommandContext(ctx, firewall.Script, "off").CombinedOutput()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s off: %w: %s", firewall.Script, err, out)
	}
	return nil
}
