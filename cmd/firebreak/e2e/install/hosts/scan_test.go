//go:build idle

package hosts

import (
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// scanner is a host on the internet that does not belong to the fleet.
type scanner struct {
	*hosttest.Host
	t *testing.T
}

// ipv6Of returns the public IPv6 address of a host.
func ipv6Of(h *hosttest.Host) string { return "2001:db8::" + h.IP[strings.LastIndex(h.IP, ".")+1:] }

// want tries every TCP port that any socket of a host listens at, by IPv4 and IPv6. Docker has one for each published port.
func (s scanner) want(h *hosttest.Host, open ...int) {
	s.t.Helper()
	ports := run(s.t, h, `ss -Htln | sed -E 's/.*:([0-9]+) .*/\1/' | sort -un | xargs`)
	for _, ip := range []string{h.IP, ipv6Of(h)} {
		found := run(s.t, s.Host, fmt.Sprintf(`for port in %s; do
			{ ! timeout 2 bash -c "</dev/tcp/%s/$port" 2>/dev/null || echo $port; } &
		done | sort -n`, ports, ip))
		var want []string
		for _, port := range slices.Sorted(slices.Values(open)) {
			want = append(want, strconv.Itoa(port))
		}
		if diff := cmp.Diff(want, strings.Fields(found)); diff != "" {
			s.t.Fatalf("%s listens at %s, and a stranger reaches these at %s (-want +got):\n%s", h.Name, ports, ip, diff)
		}
	}
	s.t.Logf("%s listens at %s, and a stranger reaches %v", h.Name, ports, open)
}

func TestAStrangerFindsNoContainerInTheREADMEsFleet(t *testing.T) {
	w := &world{t: t, manual: readManual(t)}
	w.first = w.newHostAt(providerA, "global-1")
	iad := &region{name: "iad", edge: w.newHostAt(providerA, "edge-iad")}
	docker := worker{w.newHostAt(providerA, "iad-1"), iad}
	iad.workers = []worker{docker}
	w.regions = []*region{iad}
	stranger := scanner{w.newHostAt(providerA, "stranger"), t}
	must(t, exec.Command("ip", "address", "replace", providerA+".1/24", "dev", "br0").Run())
	t.Cleanup(func() { must(t, exec.Command("ip", "address", "delete", providerA+".1/24", "dev", "br0").Run()) })
	all := append(w.hosts(), stranger.Host)
	w.boot(all...)
	addIPv6 := func(h *hosttest.Host) { run(t, h, "ip address add "+ipv6Of(h)+"/64 dev eth0 nodad") }
	for _, h := range all {
		addIPv6(h)
	}
	run(t, iad.edge, "systemctl enable --now caddy")
	w.install(w.hosts()...)

	lines := readmeFleet(t)
	w.paste(w.first, lines[0])
	token := find(t, w.paste(w.first, lines[1]), `(fb1_\S+)`)
	edgeToken := find(t, w.paste(w.first, lines[2]), `(fb1_\S+)`)
	w.paste(docker.Host, lines[3], "fb1_…", token)
	w.paste(iad.edge, lines[4]+" --acme off", "EDGE_TOKEN", edgeToken)
	image := w.image(docker, "shop", v1)
	w.paste(docker.Host, lines[5], "IMAGE", image)
	run(t, docker.Host, "docker run -d --restart always -p 8080 -l firebreak.app=billing "+w.image(docker, "billing", v1))
	run(t, docker.Host, "docker run -d --restart always -p 61820:8080 -l firebreak.app=game "+w.image(docker, "game", v1))
	visit := "curl -m 5 -H 'Host: shop.example.com' http://" + iad.edge.IP
	w.await(stranger.Host, visit, "shop iad/")
	w.await(stranger.Host, "curl -m 5 http://"+docker.IP+":61820", "game iad/")
	stranger.want(w.first, 7501, 7601)
	stranger.want(iad.edge, 80, 443, 7780)
	stranger.want(docker.Host, 7401, 61820)
	w.awaitHealthy()

	t.Log("the rules hold without our processes: over a boot, a restart of Docker, and a flush by nftables")
	run(t, docker.Host, "systemctl disable firebreak-worker firebreak-region")
	must(t, docker.Reboot(t.Context()))
	addIPv6(docker.Host)
	const shop = `"$(docker port $(docker ps -q -f label=firebreak.app=shop) | sed -n 's/.*0.0.0.0://p')"`
	for _, command := range []string{"true", "systemctl restart docker", "systemctl restart nftables; systemctl restart docker"} {
		run(t, docker.Host, command)
		w.await(stranger.Host, "curl -m 5 http://"+docker.IP+":61820", "game iad/")
		w.await(docker.Host, "docker ps", "shop", "billing")
		w.await(iad.edge, "curl -m 5 http://"+docker.IP+":"+run(t, docker.Host, "echo "+shop), "shop iad/")
		stranger.want(docker.Host, 61820)
	}
	run(t, docker.Host, "systemctl start firebreak-region firebreak-worker")
	w.await(stranger.Host, visit, "shop iad/")

	t.Log("status names a host without nft, and config check stops the first restart that would close the ports")
	run(t, docker.Host, "mv /usr/sbin/nft /usr/sbin/nft.away")
	w.await(w.first, "! firebreak status", "iad-1 cannot close the random ports", "install the package nftables")
	run(t, docker.Host, "mv /usr/sbin/nft.away /usr/sbin/nft; systemctl stop firebreak-worker; /usr/lib/firebreak/firewall off")
	const check = "firebreak config check /etc/firebreak/worker.toml"
	find(t, run(t, docker.Host, "! "+check+" 2>&1"), "(?s)("+iad.edge.IP+".*private_networks = )")
	run(t, docker.Host, "sed -i '2i private_networks = []' /etc/firebreak/worker.toml; "+check+"; systemctl start firebreak-worker")
	w.await(docker.Host, "nft list table inet firebreak", iad.edge.IP)
	stranger.want(docker.Host, 7401, 61820)

	t.Log("leave opens the ports")
	run(t, docker.Host, "firebreak leave --role worker --allow-shrink; ! nft list table inet firebreak")
	w.await(stranger.Host, "curl -m 5 http://"+docker.IP+":"+run(t, docker.Host, "echo "+shop), "shop iad/")
}
