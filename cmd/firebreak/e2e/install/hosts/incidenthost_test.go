//go:build integration

package hosts

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// hangDocker stops only the daemon, so the containers and their ports keep working.
func (s *scene) hangDocker() {
	defer run(s.t, s.victim.Host, "systemctl kill --kill-whom main --signal CONT docker")
	run(s.t, s.victim.Host, "systemctl kill --kill-whom main --signal STOP docker")
	s.awaitAlarm(s.victim.Host, "Source failing")
	s.hold()
}

func (s *scene) stopDocker() {
	withNewPorts([]worker{s.victim}, event{play: func(*world) {
		defer run(s.t, s.victim.Host, "systemctl start docker")
		run(s.t, s.victim.Host, "systemctl stop docker")
		s.awaitAlarm(s.victim.Host, "Source failing")
		s.hold()
	}}).play(s.world)
}

// These scripts move a node's data to a disk with 16 MB of free space, and back.
const (
	toSmallDisk = `
systemctl stop firebreak-region
cd /var/lib/firebreak
mv region moved
mkdir region
mount -t tmpfs -o size=$(($(du -sm moved | cut -f1) + 16))m tmpfs region
cp -a moved/. region
rm -r moved
systemctl start firebreak-region`
	fromSmallDisk = `
systemctl stop firebreak-region
cd /var/lib/firebreak
cp -a region moved
umount region
mv -T moved region
systemctl start firebreak-region`
)

// publishBallast rewrites a large machine. On a full disk, that works until the space inside the node's files is used up.
const publishBallast = `printf '{"id": "ballast", "app": "job", "metadata": {"state": "%s"}}' $(head -c 11000 /dev/urandom | base64 -w 0) ` +
	`>ballast.json && firebreak machine publish -f ballast.json`

// fillDisk then fails a check, which the node cannot write.
func (s *scene) fillDisk() {
	const filler = "/var/lib/firebreak/region/filler"
	run(s.t, s.victim.Host, toSmallDisk)
	defer run(s.t, s.victim.Host, fromSmallDisk)
	s.awaitContainers(s.victim)
	run(s.t, s.victim.Host, publishBallast)
	defer func() {
		s.tellWeb("/pass", s.victim)
		run(s.t, s.victim.Host, "rm "+filler)
		s.await(s.victim.Host, "firebreak status 2>&1 | { ! grep 'Cannot write to disk'; }")
		run(s.t, s.victim.Host, "firebreak machine withdraw ballast")
		s.awaitContainers(s.victim) // without a restart
	}()
	run(s.t, s.victim.Host, "! cat /dev/zero >"+filler)
	run(s.t, s.victim.Host, "for _ in {1..1000}; do "+publishBallast+" || break; done")
	s.tellWeb("/fail", s.victim)
	s.awaitAlarm(s.victim.Host, "Cannot write to disk")
	s.hold()
}

// staleNode stops a node before the victim's containers get other ports. That node then returns with
// the old ports, while the nodes that know better are down.
func (s *scene) staleNode() {
	i := slices.Index(s.region.workers, s.victim)
	stale := s.region.workers[(i+1)%workersPerRegion]
	third := s.region.workers[(i+2)%workersPerRegion]
	const start = "systemctl start --no-block firebreak-region"
	defer func() {
		for _, h := range s.region.workers {
			run(s.t, h.Host, start)
		}
	}()
	run(s.t, stale.Host, "systemctl stop firebreak-region")
	withNewPorts([]worker{s.victim}, command(s.victim.Host, "systemctl restart docker")).play(s.world)
	s.awaitContainers(s.victim)
	for _, h := range []worker{s.victim, third} {
		run(s.t, h.Host, "systemctl kill --signal KILL firebreak-region; systemctl stop firebreak-region")
	}
	run(s.t, stale.Host, start)
	s.await(stale.Host, "ss -Hnt state established sport 7401", s.region.edge.IP)
	s.hold()
}

// strangerAtAddress cuts the power of the only host of an app. Once the edge has given that host up, a
// server outside the fleet gets its address, and listens at the app's port.
func (s *scene) strangerAtAddress() {
	spot := worker{hosttest.New(s.t, "spot"), s.region}
	s.joinFresh(spot, "--short-lived")
	s.dockerRun(spot, "report")
	s.awaitAnswer(s.region, "report.example.com", "report")
	port := run(s.t, spot.Host, "docker port $(docker ps -q) 8080 | sed -n '1s/.*://p'")
	node := find(s.t, run(s.t, spot.Host, "cat /etc/firebreak/region.toml"), `\nnode = "(.*?)"`)
	must(s.t, spot.Cut())
	defer s.paste(s.first, fmt.Sprintf("firebreak leave --allow-shrink %s/%s", s.region.name, node))
	s.await(s.first, "firebreak explain report --edge "+s.region.edge.Name+" 2>&1 || true", "has seen its address dead")

	stranger := hosttest.New(s.t, "stranger")
	stranger.IP = spot.IP
	s.boot(stranger)
	program, err := buildMachine()
	must(s.t, err)
	s.upload(stranger, program, "machine")
	run(s.t, stranger, "chmod +x machine; systemd-run /root/machine -app stranger -listen :"+port)
	s.await(s.region.edge, fmt.Sprintf("curl -fsS http://%s:%s/", stranger.IP, port), "stranger")
	defer judge.Start(s.week.record, judge.Route{
		Proxy: s.region.edge.Name + "/" + s.region.kind, Region: s.region.name, App: "report",
		Send: judge.HTTP(s.region.edge.IP+":80", judge.Mixed...), Every: weekRequestEvery,
	})()
	s.hold()
}
