# Builds the disk of a Debian host in the directory $1, with the current Caddy $2. Any change of this file builds a new image.
set -eu
root=$1
system=systemd,systemd-sysv,dbus,iptables,nftables,iproute2,procps,sudo,curl,ca-certificates,busybox-static
network=nftables,tcpdump,wireguard-go,wireguard-tools,openssh-client,openssh-server
debootstrap --variant=minbase --include=$system,$network,docker.io,docker-cli,docker-compose,nginx,caddy,haproxy trixie "$root"
install "$2" "$root/usr/bin/caddy"
# The hosts reach no mirror, and apt is quicker without its lists.
rm "$root"/var/cache/apt/archives/*.deb "$root"/var/lib/apt/lists/*_*
chroot "$root" systemctl -q disable nginx caddy haproxy ssh
chroot "$root" systemctl -q enable systemd-networkd
# These units would reach for the network, or change the machine that runs the tests.
chroot "$root" systemctl -q mask apt-daily.timer apt-daily-upgrade.timer fstrim.timer e2scrub_all.timer \
  console-getty systemd-binfmt
# Without a name server, Docker falls back to a public one.
echo 'nameserver 10.77.0.1' >"$root/etc/resolv.conf"
# Each host draws its own machine id at its first boot.
: >"$root/etc/machine-id"
rm -f "$root/var/lib/dbus/machine-id"
