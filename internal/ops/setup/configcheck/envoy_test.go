package configcheck_test

import (
	"strings"
	"testing"
)

func TestAnEnvoyWithSettingsMustCallTheSocket(t *testing.T) {
	h := newEdgeHost(t)
	h.edit(`kind = "caddy"`, `kind = "envoy"`)
	h.edit("caddy-routes.Caddyfile", "envoy-routes.yaml")
	address := "{pipe: {path: " + h.dir + "/firebreak.sock}}"
	if notes, err := h.check(); err != nil || !strings.Contains(notes, address) {
		t.Errorf("without the file of join: %q, %v", notes, err)
	}
	h.write("firebreak.yaml", "{socket_address: {address: 127.0.0.1, port_value: 7701}}")
	if _, err := h.check(); err == nil || !strings.Contains(err.Error(), address) {
		t.Errorf("with the port: %v", err)
	}
	h.remove("routes/shop.example.com.caddy")
	if _, err := h.check(); err != nil {
		t.Errorf("without settings: %v", err)
	}
	h.write("routes/shop.example.com.yaml", "name: mine")
	h.write("firebreak.yaml", address)
	if _, err := h.check(); err != nil {
		t.Errorf("after the step: %v", err)
	}
}
