#!/bin/sh
# Tells a proxy to reload, and waits until a new worker runs:
#   reload.sh HUP /run/nginx.pid
#   reload.sh USR2 /run/haproxy.pid
# 'nginx -s reload' and 'systemctl reload' only send the signal. They succeed although the
# proxy cannot use the file, and HAProxy ignores a signal that comes during a reload.
set -eu
master=$(cat "$2")
newest() { pgrep -n -P "$master" || true; }
before=$(newest)
for _ in 1 2 3; do
  kill -"$1" "$master"
  end=$(($(date +%s) + 6))
  while [ "$(date +%s)" -lt "$end" ]; do
    now=$(newest)
    if [ -n "$now" ] && [ "$now" != "$before" ]; then exit 0; fi
    sleep 0.1
  done
done
echo "the proxy has started no new worker: its own log says why" >&2
exit 1
