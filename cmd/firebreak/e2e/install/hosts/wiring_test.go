//go:build idle

package hosts

import "strings"

// addOwnSite gives a Caddy, before it joins, a site that needs its unit's variables. The check must have them too.
const addOwnSite = `
mkdir -p /etc/systemd/system/caddy.service.d
printf '[Service]\nEnvironment="OWN_ANSWER=respond mine"\nEnvironmentFile=/etc/default/own\n' >/etc/systemd/system/caddy.service.d/own.conf
echo "OWN_FILE='/home/own/site.caddy'" >/etc/default/own
mkdir -p /home/own
printf ':8099 {\n{$OWN_ANSWER}\n}\n' >/home/own/site.caddy
printf '\nimport {$OWN_FILE}\n' >>/etc/caddy/Caddyfile
systemctl daemon-reload`

// refuseSecret has Caddy's check print a value from its unit's file.
func (s *site) refuseSecret() {
	const secret = "k3Zq9w7Lp"
	edge := s.iad.region.edge
	s.await(edge, "curl http://localhost:8099/", "mine")
	run(s.t, edge, "echo OWN_ANSWER="+secret+" >>/etc/default/own; echo '# edited' >>/etc/caddy/firebreak.caddy")
	const reports = "firebreak status 2>&1 || true"
	s.await(s.first, reports, "***")
	if out := run(s.t, s.first, reports) + run(s.t, edge, "journalctl -u firebreak-edge"); strings.Contains(out, secret) {
		s.t.Errorf("the secret has left its file:\n%s", out)
	}
	run(s.t, edge, "sed -i /OWN_ANSWER/d /etc/default/own")
	s.await(edge, "! grep -q '# edited' /etc/caddy/firebreak.caddy")
}

// callDatabase dials the machine of an app that declares another protocol than HTTP. The test's app speaks HTTP anyway.
func (s *site) callDatabase() {
	const wget = "docker compose exec -T web wget -qO- http://redis.firebreak.internal:6379/ 2>&1"
	s.await(s.iad.Host, wget+" || true", "refused")
	id := s.paste(s.fra.Host, s.guide.database, "PRIVATE_IP", s.fra.IP, "6379:6379", "6379:8080", "IMAGE", s.image(s.fra, "redis", v1))
	s.await(s.iad.Host, wget, "redis fra/")
	run(s.t, s.fra.Host, "docker rm -f "+id)
}

// restartFirewall flushes all rules of fra's host in several ways. Docker's rules stay lost until a reboot.
func (s *site) restartFirewall() {
	h := s.fra.Host
	const call = "curl -H 'Host: shop-db.firebreak.internal' http://169.254.77.1/"
	for _, command := range []string{
		"nft flush ruleset", "systemctl start nftables", "systemctl restart systemd-networkd", "systemctl stop firebreak-private",
		"systemctl restart nftables firebreak-private",
	} {
		s.paste(h, command)
		s.checkDatabaseIsPrivate(h)
		s.await(h, call, "shop-db iad/")
	}
	run(s.t, h, "systemctl enable nftables") // for the next boot
}
