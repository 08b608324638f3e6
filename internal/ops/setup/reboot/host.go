package reboot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/clone"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// NodeOf returns the node whose socket a worker.toml names, or without that file the region.toml beside
// it. Each request opens a connection of its own, so the node need not run yet. On a copy of a host it
// returns an error, because that node never runs.
func NodeOf(file string) (Node, error) {
	f, err := config.Load(config.RoleWorker, file)
	regionFile := filepath.Join(filepath.Dir(file), "region.toml")
	if _, missing := os.Stat(regionFile); missing == nil && errors.Is(err, fs.ErrNotExist) {
		file = regionFile
		f, err = config.Load(config.RoleRegion, file)
	}
	if err != nil {
		return nil, fmt.Errorf("find the node's socket: %w", err)
	}
	if err := (clone.Role{Path: file, File: f}).CheckRecord(); err != nil {
		return nil, err
	}
	var settings client.Settings
	switch f := f.(type) {
	case *config.Worker:
		settings.Socket = f.Socket
	case *config.Region:
		settings.Socket = f.Socket
	}
	return socket{client.Exactly(settings, client.DefaultTimeout)}, nil
}

type socket struct{ client *client.Client }

func (s socket) EndBoot(ctx context.Context, req *regionpb.EndBootRequest) (answer *regionpb.EndBootResponse, err error) {
	err = s.ask(ctx, func(ctx context.Context, conn *client.Conn) error {
		answer, err = conn.Region().EndBoot(ctx, req)
		return err
	})
	return answer, err
}

func (s socket) Wait(ctx context.Context, req *regionpb.WaitRequest) (answer *regionpb.WaitResponse, err error) {
	err = s.ask(ctx, func(ctx context.Context, conn *client.Conn) error {
		answer, err = conn.Region().Wait(ctx, req)
		return err
	})
	return answer, err
}

func (s socket) Status(ctx context.Context, req *regionpb.StatusRequest) (answer *regionpb.StatusResponse, err error) {
	err = s.ask(ctx, client.RegionStatus(req, &answer))
	return answer, err
}

// ask replaces the client's words for a timeout, which recommend a flag that the units do not have.
func (s socket) ask(ctx context.Context, call client.Call) error {
	err := s.client.AskNode(ctx, client.Region, call)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("no answer at %s", s.client.Socket())
	}
	return err
}

// SystemState returns systemd's word for the state of the system, such as running or stopping.
// Unless the caller is root, it needs the system's D-Bus.
func SystemState(ctx context.Context) (string, error) {
	cmd := exec.CommandContext(ctx, "systemctl", "is-system-running")
	// The delay also limits the reading of the output, and a host that shuts down is busy.
	cmd.WaitDelay = time.Second
	out, err := cmd.Output() // it fails for every state but running
	if state := strings.TrimSpace(string(out)); state != "" && state != "unknown" {
		return state, nil
	}
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, strings.TrimSpace(string(failed.Stderr)))
	}
	return "", fmt.Errorf("systemctl is-system-running: %w", cmp.Or(err, errors.New("no answer")))
}
