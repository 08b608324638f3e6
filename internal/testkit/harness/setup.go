package harness

import (
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
)

// Init creates the fleet acme on the host. It starts the roles that init names, and waits for them.
func (h *Host) Init(t testing.TB, flags ...string) exectest.Result {
	t.Helper()
	if h.fleet.Operator == nil {
		h.fleet.Operator = h
	}
	r := h.setUp(t, append([]string{"init", "--fleet", "acme"}, flags...))
	if slices.Contains(RolesIn(r.Out), "router") {
		h.awaitIssuer(t)
	}
	return r
}

// awaitIssuer waits until the host's router leads to a global node, which the operator's next command
// needs. On an installed host, init waits for that itself.
func (h *Host) awaitIssuer(t testing.TB) {
	t.Helper()
	dir := h.Path("operator")
	h.Observe(t, "", "token", "list", "--router", net.JoinHostPort(h.IP, "7601"),
		"--cert", dir+"/operator.pem", "--key", dir+"/operator.key", "--ca", dir+"/ca.pem")
}

// Token creates a token with the flags of token create.
func (h *Host) Token(t testing.TB, flags ...string) string {
	t.Helper()
	words := strings.Fields(h.Run(t, append([]string{"token", "create"}, flags...)...).Out)
	return words[len(words)-1]
}

// Join joins the host with a token. It starts or restarts the roles that join names, and waits for them.
func (h *Host) Join(t testing.TB, token string, flags ...string) exectest.Result {
	t.Helper()
	return h.setUp(t, append([]string{"join", token}, flags...))
}

// Prepare is like Join, but starts nothing. The test can edit the files first.
func (h *Host) Prepare(t testing.TB, token string, flags ...string) exectest.Result {
	t.Helper()
	return h.Run(t, slices.Concat([]string{"join", token}, flags, h.Flags())...)
}

// Flags returns the flags of init, join and run --join that an installed host does not need.
func (h *Host) Flags() []string {
	flags := []string{"--dir", h.Dir, "--name", h.Name}
	if h.namespace == nil {
		flags = append(flags, "--address", h.IP)
	}
	return flags
}

func (h *Host) setUp(t testing.TB, args []string) exectest.Result {
	t.Helper()
	r := h.Run(t, append(args, h.Flags()...)...)
	roles := RolesIn(r.Out)
	h.Start(t, roles...)
	for _, role := range roles {
		// A router is ready only once the fleet has a region, and an edge only once a router is.
		if role != "router" && role != "edge" {
			h.AwaitReady(t, role)
		}
	}
	return r
}

var runLine = regexp.MustCompile(`firebreak run --role (\w+)`)

// RolesIn returns the roles that the output of init or join says to run.
func RolesIn(output string) (roles []string) {
	for _, match := range runLine.FindAllStringSubmatch(output, -1) {
		roles = append(roles, match[1])
	}
	return roles
}
