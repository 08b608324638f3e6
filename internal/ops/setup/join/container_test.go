//go:build integration

package join_test

import (
	"encoding/json"
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestContainerOutlivesAReseedAndRestartsAloneAtANewAddress(t *testing.T) {
	first, h := newFleet(t), newHost(t, "h2")
	text := newToken(t, "--region", "ams").Text()
	logs := func(what string, times int) {
		harness.Await(t, what, func() error {
			if strings.Count(h.read("region.log"), what) < times {
				return errors.New(h.read("region.log"))
			}
			return nil
		})
	}
	p := h.run(text, "--address", h.ip)
	logs("joined and ready", 1)
	reseed := []string{"region", "reseed", "ams", "--from", h.path("checkpoints"), "--of", "h2"}
	var plan struct{ Generation string }
	observe(t, `"h2"`, "checkpoint", "list", "--dir", h.path("checkpoints"), "-o", "json")
	observe(t, h.ip+":7401", "region", "list", "--json")
	must(t, json.Unmarshal([]byte(operator(t, append(reseed, "--json")...)), &plan))
	operator(t, append(reseed, "--generation", plan.Generation)...)
	logs("msg=started", 2) // it has started again by itself
	if r := exectest.Run(t, command("run", "--join", "--name", text, "--dir", h.layout.Config)); r.Code != 78 ||
		strings.Contains(r.Err, text[:20]) {
		t.Errorf("a token as the name: %v", r)
	}
	must(t, p.Signal(syscall.SIGTERM))
	p.Wait(harness.Patience)

	// Only its data directory has the new generation.
	operator(t, "revoke", "ams/h2", "--force")
	if e, err := join.Enroll(h.enter(), h.config(newToken(t, "--region", "ams"))); err != nil || !e.Changed {
		t.Fatalf("a join after the reseed: %+v, %v", e, err)
	}

	first.systemctl("stop", config.RoleGlobal)
	moved := loopback.Host()
	h.run("--address", moved)
	logs("msg=started", 3)
	if got := renewal.AddressesOf(mustLoad(h)).GetGossip(); got != moved+":7400" {
		t.Errorf("its address is %s", got)
	}
	if strings.Contains(h.read("region.log")+h.read("region.toml"), text[:20]) {
		t.Error("the token is in the log or in the file")
	}
}
