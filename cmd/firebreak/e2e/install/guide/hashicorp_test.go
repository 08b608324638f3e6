//go:build integration

package guide

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/hashitest"
)

// startConsul starts a server with ACLs. The reader has its management token.
const startConsul = `PATH=$PATH:/run/guide/tools/hashicorp/bin
export CONSUL_HTTP_TOKEN=root
consul agent -server -bootstrap -bind 127.0.0.1 -data-dir /tmp/consul -hcl 'disable_update_check = true
	performance { raft_multiplier = 1 }
	acl { enabled = true, default_policy = "deny", tokens { master = "root", agent = "root" } }' \
	&> /run/guide/hosts/consul.log &
until curl -fso /dev/null "localhost:8500/v1/acl/token/self?token=root"; do sleep 0.2; done`

// startNomad starts a server with ACLs, and then a client. A client that comes before the server's
// keys would wait for up to 30 seconds.
const startNomad = `PATH=$PATH:/run/guide/tools/hashicorp/bin
agent() {
	cat > /tmp/$1.json <<END
{"data_dir": "/tmp/$1", "disable_update_check": true, "acl": {"enabled": true}, $2,
 "advertise": {"http": "10.0.0.11", "rpc": "10.0.0.11", "serf": "10.0.0.11"},
 "consul": {"auto_advertise": false, "server_auto_join": false, "client_auto_join": false}}
END
	unshare --mount sh -c '` + hashitest.WithoutCgroups + `' sh \
		nomad agent -config /tmp/$1.json &> /run/guide/hosts/nomad-$1.log &
}
agent server '"ports": {"http": 4645}, "server": {"enabled": true, "bootstrap_expect": 1}'
until curl -fs localhost:4645/.well-known/jwks.json | grep kid; do sleep 0.2; done
agent client '"plugin": {"raw_exec": {"config": {"enabled": true}}},
	"client": {"enabled": true, "servers": ["10.0.0.11"], "cpu_total_compute": 1000,
		"options": {"fingerprint.denylist": "` + hashitest.NomadDenylist + `", "driver.allowlist": "raw_exec"}}'
until curl -fs localhost:4646/v1/agent/health; do sleep 0.2; done
export NOMAD_TOKEN=$(nomad acl bootstrap -t '{{.SecretID}}')`

const hashicorp = "../../../../../.tools/hashicorp/bin/"

func TestConsulGuideWorksAsPasted(t *testing.T) {
	needPrograms(t, hashicorp+"consul")
	onWorker(t, page{name: "consul.md", before: startConsul})
}

func TestNomadGuideWorksAsPasted(t *testing.T) {
	needPrograms(t, hashicorp+"nomad")
	// A busy machine must not miss the state stopping, or fail the check.
	slow := []string{`"5s"`, `"1h"`, `timeout  = "1s"`, `timeout = "1m"`}
	onWorker(t, page{name: "nomad.md", before: startNomad, means: slow})
}
