package installation

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/system/account"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

const (
	workerUser = "firebreak-worker"
	dropIn     = "/etc/systemd/system/firebreak-worker.service.d/docker.conf"
)

// WorkerAccount returns the user of the worker daemon; nil if the caller runs the roles.
func (l Layout) WorkerAccount() (*Account, error) {
	if l.Owner == nil {
		return nil, nil
	}
	if account := lookUp(workerUser); account != nil {
		return account, nil
	}
	return nil, exit.Usagef("the user %s, which the worker daemon runs as, does not exist: 'systemd-sysusers' creates it",
		workerUser)
}

// socketAccess says what the user of the worker daemon needs to open the socket of Docker or Podman.
type socketAccess struct {
	group    string // the group of the socket, if that is enough
	override bool   // else the capability to ignore file modes
}

// accessTo looks at the socket that a docker.host names. Docker's socket belongs to a group. Only root
// can reach Podman's, and a change of its mode would be lost whenever Podman creates it again.
func accessTo(dockerHost string) socketAccess {
	path, ok := strings.CutPrefix(dockerHost, "unix://")
	if !ok {
		return socketAccess{}
	}
	path, _ = filepath.EvalSymlinks(path) // empty if there is no socket yet
	info, err := os.Stat(path)
	if err != nil || info.Mode()&0o060 != 0o060 || !isOpenToAll(filepath.Dir(path)) {
		return socketAccess{override: true}
	}
	group, err := account.GroupByID(int(info.Sys().(*syscall.Stat_t).Gid))
	if err != nil || group.Gid == "0" {
		return socketAccess{override: true}
	}
	return socketAccess{group: group.Name}
}

// isOpenToAll reports whether every user may enter a directory.
func isOpenToAll(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && info.Mode()&0o001 != 0 && (dir == filepath.Dir(dir) || isOpenToAll(filepath.Dir(dir)))
}

// dropIn returns the text of the unit's drop-in, or "" if it needs none.
func (a socketAccess) dropIn() string {
	const head = "# 'firebreak join' writes this file, so that the worker daemon can open Docker's or Podman's socket.\n" +
		"[Service]\n"
	switch {
	case a.override:
		return head + "CapabilityBoundingSet=CAP_DAC_OVERRIDE\nAmbientCapabilities=CAP_DAC_OVERRIDE\n"
	case a.group != "":
		return head + "SupplementaryGroups=" + a.group + "\n"
	}
	return ""
}

// setDropIn writes the drop-in of the package's unit, or removes it if text is empty.
func (l Layout) setDropIn(ctx context.Context, text string) (err error) {
	if !l.Units || l.Owner == nil {
		return nil
	}
	if text == "" {
		err = os.Remove(dropIn)
	} else if err = os.MkdirAll(filepath.Dir(dropIn), 0o755); err == nil {
		err = identity.ReplaceFile(dropIn, []byte(text), 0o644)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if out, err := systemctl(ctx, "daemon-reload"); err != nil {
		return fmt.Errorf("systemctl daemon-reload: %w: %s", err, out)
	}
	return nil
}

// RestartWorker lets the unit of the worker daemon use its sources, enables it, and restarts it.
func (l Layout) RestartWorker(ctx context.Context, f *config.Worker) error {
	if err := l.setDropIn(ctx, accessTo(f.Docker.Host).dropIn()); err != nil {
		return err
	}
	if err := Systemctl(ctx, config.RoleWorker, "enable"); err != nil {
		return err
	}
	return Systemctl(ctx, config.RoleWorker, "restart")
}

// stopHooks stops the units for the boot and the shutdown, which outlast the worker daemon. That changes
// no machine. An error does not matter, because they do nothing without worker.toml.
func (l Layout) stopHooks(ctx context.Context) {
	if l.Units && l.Owner != nil {
		_, _ = systemctl(ctx, "stop", "firebreak-boot", "firebreak-shutdown")
	}
}

// WorkerCommand returns the shell command that runs the worker daemon without a unit.
func (l Layout) WorkerCommand(f *config.Worker) string {
	command := fleet.Command(l.runArgs(config.RoleWorker)...)
	if l.Owner == nil {
		return command
	}
	rights := l.Owner.Name
	if a := accessTo(f.Docker.Host); a.override {
		rights += " --inh-caps +dac_override --ambient-caps +dac_override"
	} else if a.group != "" {
		rights += "," + a.group
	}
	return fmt.Sprintf("setpriv --no-new-privs --reuid %s --regid %[1]s --groups %s -- %s", workerUser, rights, command)
}

// WorkerCommandWarnings says what the command of WorkerCommand allows that the unit does not.
func (l Layout) WorkerCommandWarnings(f *config.Worker) []string {
	if l.Owner == nil || !accessTo(f.Docker.Host).override {
		return nil
	}
	return []string{"the daemon needs the capability dac_override for " + f.Docker.Host +
		", so it can read every key of this host, although its checks cannot. " +
		"To avoid that, set --docker= to a socket proxy that allows only GET"}
}
