//go:build integration

package guide

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// A reader of these pages sets up a fleet with tokens, and goes on with it.
var tokenPages = []page{
	twoRegions,
	{name: "alerts.md", means: []string{ // Prometheus may not be installed
		"chown prometheus:", "chown firebreak:",
		"promtool", "! command -v promtool || promtool",
		"systemctl restart prometheus", "true",
	}},
	{name: "access.md", means: []string{ // without --yes, sign exits with 1
		"--dir /etc/firebreak/authority\n", "--dir /etc/firebreak/authority || [ $? = 1 ]\n",
	}},
	{name: "route.md"},
	{name: "edge.md", means: []string{ // deploy/package/test and ../../traffic/proxies run the real proxies
		"firebreak dev --edge", ":",
	}},
	{name: "reading-the-file.md", host: "iad-1"},
	{name: "checkpoints.md", host: "iad-1", means: []string{
		"--at 2027-01-04T18:37:01Z", `--at "$(date -u +%FT%TZ)"`,
	}},
	{name: "replace-authority.md", before: startTraffic, after: stopTraffic},
	{
		name:   "operate.md",
		before: `while firebreak host list | grep -v -e 'STATE$' -e '  ready$'; do sleep 1; done # all have reconnected`,
		after: `ssh root@iad-1 firebreak machine get m-1 # though the region's first host has lost its disk
			until firebreak region list --json | grep 10.0.0.14:7401; do sleep 1; done # iad-4 replaces a gateway`,
	},
	{
		name:   "../runbooks/stolen-key.md",
		before: theft,
		means: []string{ // a router collects the history with a delay
			"firebreak events", "until firebreak events --since 7d 2>&1 | grep 'carol created.*region iad' > /dev/null; do sleep 1; done; firebreak events",
		},
		after: `ssh root@iad-9 systemctl disable --now firebreak-region
			until firebreak status; do sleep 1; done`,
	},
	{
		name:  "../runbooks/region-gone.md",
		means: []string{"firebreak status", `"$GUIDE_PROGRAM" status || [ $? = 4 ]`},
		before: `for host in iad-1 iad-2 iad-4; do ssh root@$host 'systemctl stop firebreak-region && rm -r /var/lib/firebreak/region'; done
			for host in iad-1 iad-2 iad-4; do ssh root@$host systemctl start firebreak-region; done
			until grep 'Data lost with a disk.*iad-1' <<< "$("$GUIDE_PROGRAM" status)"; do sleep 1; done
			until [ "$(firebreak host list --region iad | grep -c '^iad-[124] .*ready$')" = 3 ]; do sleep 1; done # all answer again`,
		after: `until ssh root@iad-1 firebreak machine get m-1; do sleep 1; done
			ssh root@iad-1 firebreak machine confirm
			until firebreak status; do sleep 1; done`,
	},
	{name: "../runbooks/global-gone.md", before: `for host in global-1 global-2 global-3; do
		ssh root@$host 'systemctl stop firebreak-global && rm -r /var/lib/firebreak/global'
	done`},
	{name: "upgrade.md", means: []string{"sleep 8", "sleep 2"}},
	{
		name:   "certificates.md",
		before: "ssh root@fra-1 'systemctl stop firebreak-region && rm /etc/firebreak/tls/region/region.pem'", // as if expired
		after:  "until firebreak status; do sleep 1; done",
	},
	{name: "hosts.md", means: []string{
		"firebreak join - --docker", "ssh root@iad-5 firebreak join -",
		"firebreak host list", "until firebreak host list | grep 'iad-5--.* ready' > /dev/null; do sleep 1; done; firebreak host list",
	}},
}

// theft uses the key of the operator carol to admit a host and a reader, and leaves one token valid.
const theft = `
firebreak tls issue --dir /etc/firebreak/authority --role operator --name carol --out carol
carol="--cert carol/carol.pem --key carol/carol.key --ca carol/ca.pem"
ssh root@iad-9 "$(firebreak token create --region iad --uses 1 $carol)"
ssh root@spare-9 "$(firebreak access invite eve $carol)"
firebreak token create --role edge --region iad $carol > /dev/null
until firebreak status; do sleep 1; done`

// Between these two, requests go through the proxy of route.md and to a router. None is tried again.
const (
	startTraffic = `
(
  set +x
  rounds=0
  until [ -e /tmp/enough ]; do
    curl --silent --show-error --fail -H 'Host: web.example.com' http://127.0.0.1:8080/ > /dev/null
    "$GUIDE_PROGRAM" where web > /dev/null
    rounds=$((rounds + 1))
    sleep 0.2
  done
  [ $rounds -gt 0 ]
) &
traffic=$!`
	stopTraffic = `touch /tmp/enough; wait $traffic; echo "no request failed"`
)

// A reader of this page makes certificates and files by hand, and turns issuing on later. The first
// authority is from the previous release, and iad-2 runs that release throughout.
var byHandPages = []page{{
	name:   "own-authority.md",
	before: "ssh root@iad-2 ln -sf " + previous + " /usr/bin/firebreak",
	means:  []string{"firebreak tls init --fleet acme --dir ca", previous + " tls init --fleet acme --dir ca"},
}}

// previous is the program of the previous release, on every host.
const previous = "/run/guide/previous/firebreak"

func TestGuidesForRealHostsWorkAsPasted(t *testing.T) {
	onHosts(t, "global-1", tokenPages, "\nhello from m-1\n",
		"; 13 processes that joined with a token no longer trust it", "\nexit code 6\n", "\nno request failed\n")
}

func TestGuideForYourOwnAuthorityWorksAsPasted(t *testing.T) {
	version, err := exec.CommandContext(t.Context(), need.Previous(t, "firebreak"), "version").Output()
	harness.Check(t, err)
	onHosts(t, "laptop", byHandPages, strings.TrimSpace(string(version))) // status lists it for iad-2
}

func TestTheSetUpOnlyInitsAndJoins(t *testing.T) {
	setUp, _, _ := strings.Cut(script(t, tokenPages[:1]), "ssh root@iad-1 firebreak machine publish")
	allowed := regexp.MustCompile(`^(|firebreak init [^;|&<>]*|join=\$\(` + createToken + `\)|` + createToken + pipeToJoin + `|` +
		`for host in [^;]*; do echo "\$join"` + pipeToJoin + `; done)\n$`)
	for line := range strings.Lines(setUp) {
		if !allowed.MatchString(line) {
			t.Errorf("two-regions.md needs another command: %s", line)
		}
	}
}

const (
	createToken = `firebreak token create [^;|&<>)]*`
	pipeToJoin  = ` \| ssh root@\S+ firebreak join -`
)

// The hosts that pages may name. iad-2 has the address 10.0.0.12.
var (
	hostName = regexp.MustCompile(`\b(global|iad|fra|edge|spare)-(\d)\b|\blaptop\b`)
	tens     = map[string]string{"global": "", "iad": "1", "fra": "2", "edge": "3", "spare": "4", "": "99"}
)

// hostsOf returns NAME=ADDRESS of each host that a script names, with first at the front.
func hostsOf(first, script string) (hosts []string) {
	for _, m := range hostName.FindAllStringSubmatch(first+" "+script, -1) {
		if host := fmt.Sprintf("%s=10.0.0.%s%s", m[0], tens[m[1]], m[2]); !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// onHosts pastes pages on one of the hosts that they name, and wants each of the words in the output.
func onHosts(t *testing.T, reader string, pages []page, want ...string) {
	t.Helper()
	text := ""
	for _, p := range pages { // each page stands alone, so it gets a new shell and an empty directory
		text += "(\ncd \"$(mktemp -d -p \"$HOME\")\"\n" + script(t, []page{p}) + ")\n"
	}
	runOnHosts(t, reader, inBackground.ReplaceAllString(text, "$1 2>> /run/guide/hosts/background.log &"), pages, want...)
}

// inBackground finds the commands whose logs would appear in the outputs of later pages.
var inBackground = regexp.MustCompile(`(?m)^([^>\n]*) &$`)

// runOnHosts is onHosts for a script, which pastes the pages if there are any.
func runOnHosts(t *testing.T, reader, text string, pages []page, want ...string) {
	t.Helper()
	need.Root(t, "make network namespaces")
	needPrograms(t, "unshare", "nsenter", "pivot_root", "ip", "setpriv", "useradd", "curl", "dig", "sqlite3", "python3")
	need.Previous(t, "firebreak") // testdata/hosts mounts its directory
	dir := workplace(t)
	text = "PS4='+ ${SECONDS}s '; set -x\n" + text
	if err := os.WriteFile(filepath.Join(dir, "script"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	args := []string{"--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "testdata/hosts", dir}
	run(t, shell(t, "unshare", append(args, hostsOf(reader, text)...)...), pages, want...)
	if t.Failed() {
		logs, _ := filepath.Glob(filepath.Join(dir, "hosts", "*.log"))
		for _, log := range logs {
			text, _ := os.ReadFile(log)
			t.Logf("%s:\n%s", filepath.Base(log), text)
		}
	}
}
