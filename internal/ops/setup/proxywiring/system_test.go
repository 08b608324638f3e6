package proxywiring

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func TestTheFirstCheckHasTheUnitsVariablesAndHidesThem(t *testing.T) {
	h := newHost(t, "nginx")
	h.write("/bin/nginx", "#!/bin/sh\necho refused $TOKEN\n[ \"$TOKEN\" = right ]\n")
	h.write("/bin/systemctl show", "EnvironmentFiles="+h.layout.SystemPath("/env")+" (ignore_errors=no)\n")
	h.write("/env", "TOKEN=k3Zq9w7Lp\n")
	_, err := h.plan(Options{Kind: "nginx"})
	wantError(t, err, "refused ***")
	h.write("/env", "TOKEN=right\n")
	h.wire(Options{Kind: "nginx"})
}

func TestAUnitThatReliesOnTheFirewallIsNamedAndReplaced(t *testing.T) {
	h := newHost(t, "nginx")
	const dropIns = unitDir + "/ufw.service.d"
	h.write(privateUnitFile, "[Service]\nExecStart=iptables-restore\n")
	h.write(dropIns+"/firebreak-private.conf", signed("[Service]\n"))
	h.wire(Options{Kind: "nginx", Private: "on"})
	wantError(t, CheckPrivateIP(h.layout), "delete "+h.layout.SystemPath(privateUnitFile)+", and run 'firebreak join --private'")
	if !exists(h.layout.SystemPath(dropIns)) {
		t.Error("the user's unit has lost its drop-in")
	}
	h.remove(privateUnitFile)
	h.wire(Options{Private: "on"})
	must(t, CheckPrivateIP(h.layout))
	if exists(h.layout.SystemPath(dropIns)) {
		t.Error("the drop-in stays")
	}
}

func TestOtherUsersCannotReadTheOutput(t *testing.T) {
	for _, name := range config.ProxyKinds() {
		h := newHost(t, name)
		o := Options{Kind: name, ACME: "off"}
		output := h.wire(o).template.To
		backup := filepath.Join(filepath.Dir(output), "."+filepath.Base(output)+".good")
		check := func(path string) {
			if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o640 {
				t.Errorf("%s: %v, %v", path, info, err)
			}
		}
		check(output)
		must(t, errors.Join(os.WriteFile(backup, nil, 0o600), os.Chmod(backup, 0o644), os.Chmod(output, 0o644)))
		h.wire(o)
		check(output)
		check(backup)
	}
}

func TestJoinNamesTheBooleanThatSELinuxLacks(t *testing.T) {
	for _, c := range []struct{ proxy, enforce, boolean, value, want string }{
		{"nginx", "1", "httpd_can_network_connect", "0 0", "setsebool -P httpd_can_network_connect 1"},
		{"caddy", "1", "httpd_can_network_connect", "0 1", "setsebool -P httpd_can_network_connect 1"},
		{"haproxy", "1", "haproxy_connect_any", "0 0", "setsebool -P haproxy_connect_any 1"},
		{"nginx", "1", "httpd_can_network_connect", "1 1", ""},
		{"nginx", "0", "httpd_can_network_connect", "0 0", ""},
		{"haproxy", "1", "httpd_can_network_connect", "0 0", ""},
		{"envoy", "1", "httpd_can_network_connect", "0 0", ""},
	} {
		h := newHost(t, c.proxy)
		h.write("/sys/fs/selinux/enforce", c.enforce)
		h.write("/sys/fs/selinux/booleans/"+c.boolean, c.value)
		p, err := h.plan(Options{Kind: c.proxy, ACME: "off"})
		must(t, err)
		_, got, _ := strings.Cut(strings.Join(p.Warnings, "\n"), "run ")
		if strings.Trim(got, "'") != c.want {
			t.Errorf("%v: got %q", c, p.Warnings)
		}
	}
}
