# shellcheck shell=sh disable=SC2086,SC2254
# The commands of firebreak-private.service, which provides 169.254.77.1 to this host and its containers.
#
# Linux accepts packets for a local address on every interface. So packets from this address get a routing
# table of their own, which leads only to the containers' bridges. Its default route is of the type "local".
# So no answer leaves for any other host, and Linux drops that host's packets as having an impossible source.
#
# Rule and routes have the protocol "kernel", because systemd-networkd deletes all others.
set -euf
address=169.254.77.1
table=1697701
chain=FIREBREAK-PRIVATE
jump="INPUT -d $address -j $chain"

# admitted INTERFACE
admitted() {
  for pattern in $INTERFACES; do
    case $pattern in *+) pattern="${pattern%+}*" ;; esac
    case $1 in $pattern) return 0 ;; esac
  done
  return 1
}

# copy_route WORDS... takes a line of 'ip route'. It copies a bridge's route from the main table.
copy_route() {
  case $* in *" table "*) return 0 ;; esac
  if [ "${2-}" = dev ] && [ "$1" != default ] && admitted "$3"; then
    ip route replace "$1" dev "$3" table $table protocol kernel || true # the bridge may be gone again
  fi
}

# put_rule_first keeps the rule ahead of others, such as a VPN's, that would find a route to a neighbour.
put_rule_first() {
  first=$(ip -4 rule | grep -v '^0:.from all lookup local' | head -n 1)
  case $first in *" lookup $table"*) return 0 ;; esac
  first=${first%%:*}
  old=$(ip -4 rule list table $table | cut -d: -f1)
  ip rule add priority $((first > 0 ? first - 1 : 0)) from $address table $table protocol kernel || return 0
  for priority in $old; do
    ip rule delete priority "$priority" table $table
  done
}

# firewall_rules lets containers through a firewall such as ufw. A container that dials another port is
# refused, so that it reaches no service of the host, and looks its database up again.
firewall_rules() {
  echo '*filter'
  echo ":$chain -"
  echo -A $chain -p tcp -m multiport --dports 53,80 -j ACCEPT
  echo -A $chain -p udp --dport 53 -j ACCEPT
  echo -A $chain ! -i lo -p tcp -j REJECT --reject-with tcp-reset
  echo -A $chain ! -i lo -j DROP
  iptables -w -C $jump >/dev/null 2>&1 || echo -I $jump
  echo COMMIT
}

case $1 in
add)
  ip route replace local default dev lo table $table protocol kernel
  ip -4 route | while read -r line; do copy_route $line; done
  ip -4 route list table $table type unicast | while read -r network _ interface _; do
    admitted "$interface" || ip route delete "$network" table $table
  done
  put_rule_first
  ip -4 rule list table $table | grep -q . # no address without the rule
  ip address replace $address/32 dev lo scope host
  firewall_rules | iptables-restore -w --noflush || true
  ;;
follow)
  {
    ip -4 monitor route rule &
    sleep 1 # then the monitor listens, and the lists have all that it has missed
    ip -4 route
    ip -4 rule
    wait
  } | while read -r line; do
    case $line in
    *" lookup "*) put_rule_first ;;
    *) copy_route $line ;;
    esac
  done
  ;;
remove)
  ip address flush dev lo to $address/32
  for priority in $(ip -4 rule list table $table | cut -d: -f1); do
    ip rule delete priority "$priority" table $table
  done
  ip route flush table $table || true
  { iptables -w -D $jump; iptables -w -F $chain; iptables -w -X $chain; } 2>/dev/null || true
  ;;
esac
