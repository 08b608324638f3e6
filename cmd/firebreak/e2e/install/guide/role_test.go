//go:build integration

package guide

import (
	"os"
	"testing"
)

func TestServiceFilesGuideWorksAsPastedAndTheUnitHoldsItsPromises(t *testing.T) {
	unit, err := os.ReadFile("testdata/worker-unit")
	if err != nil {
		t.Fatal(err)
	}
	onWorker(t, page{name: "service-files.md", after: string(unit)}, "\nthe unit holds its promises\n")
}

// Package hosts runs the same script under systemd itself.
func TestRoleCannotOpenTheKeysOfAnother(t *testing.T) {
	units, err := os.ReadFile("testdata/role-units")
	if err != nil {
		t.Fatal(err)
	}
	runOnHosts(t, "global-1", string(units), nil, "\nthe units hide the keys\n")
}

// The users and the volume are those of the two containers in install.md.
func TestDaemonWithItsOwnUserCannotReadTheKeysOnASharedVolume(t *testing.T) {
	runOnHosts(t, "iad-1", `
		install -d -o 990 -g 990 -m 750 /var/lib/firebreak
		cd /var/lib/firebreak
		as() { HOME=$PWD setpriv --reuid "$1" --regid 990 --clear-groups /usr/bin/firebreak "${@:2}"; }
		as 990 init --fleet acme --region iad --files --dir . --timeout 5m
		printf 'port = 1\n[check]\ncommand = "cat %s"\ntimeout = "1m"\n' $PWD/tls/region.key > services/key.toml
		as 990 run --role region -c region.toml &
		as 991 run --role worker -c worker.toml &
		for _ in {1..240}; do
			if as 990 machine list --socket $PWD/region.sock -o ndjson | grep 'exit status'; then break; fi
			sleep 0.5
		done`, nil, `"output":"permission denied"`)
}
