# Runs one host until it is off. The script starts in the host's directory, in a mount namespace of
# its own. Host.command sets the variables.
mkdir -p upper work root docker
mount -t overlay overlay -o "lowerdir=$IMAGE,upperdir=upper,workdir=work" root

echo "$NAME" >root/etc/hostname
echo "127.0.0.1 localhost $NAME" >root/etc/hosts
cat >root/etc/systemd/network/eth0.network <<END
[Match]
Name=eth0
[Network]
Address=$IP/24
Gateway=$GATEWAY
LinkLocalAddressing=no
END

# Docker's own overlays need a directory that is not on an overlay.
export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 SYSTEMD_NSPAWN_API_VFS_WRITABLE=network
exec systemd-nspawn --quiet --boot --directory=root --machine="$ID" --register=no --keep-unit \
  --console=read-only --link-journal=no --resolv-conf=off --network-namespace-path="/run/netns/$ID" \
  --capability=CAP_NET_ADMIN --system-call-filter='@keyring bpf' --bind="$PWD/docker:/var/lib/docker"
