package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// readdress moves the roles of an earlier Init if their address has changed. For a new global node,
// it only gives advice.
func (h *first) readdress(ctx context.Context) (err error) {
	if h.global.Changed {
		h.adviseOnAddress()
		return nil
	}
	h.moved, err = join.Readdress(ctx, join.Config{Layout: h.Layout, Address: h.Address, Note: h.Note})
	moved, ok := h.moved[config.RoleGlobal]
	if !ok {
		return err
	}
	listensElsewhere := installation.OwnGRPC(moved.File) != installation.OwnGRPC(h.global.File)
	h.global = moved
	if listensElsewhere && !h.Layout.Units && installation.InUse(moved.File.Shared().Data) {
		return errors.New("the new address is saved, but the processes still listen on the old one: restart them")
	}
	return nil
}

// adviseOnAddress names the alternatives to a detected address.
func (h *first) adviseOnAddress() {
	if h.Address != "" {
		return
	}
	own := installation.Advertised(h.global.File)
	if others := installation.OtherIPs(own); len(others) > 0 {
		h.Note(fmt.Sprintf("using the address %s, but this host also has %s; to change it, run: %s",
			own, strings.Join(others, ", "), fleet.Command(h.Layout.Words("join", "--address", others[0])...)))
	}
	h.Note(fmt.Sprintf("tokens and contexts will name the IP address %s; if it may change, give this host a DNS name, and run: %s",
		own, fleet.Command(h.Layout.Words("join", "--address", "NAME")...)))
}
