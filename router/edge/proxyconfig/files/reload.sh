#!/bin/sh
# Tells a proxy to reload, and waits until a new worker runs:
#   reload.sh HUP /run/nginx.pid
#   reload.sh USR2 /run/haproxy.pid
# 'nginx -s reload' and 'systemctl reload' only send the signal. They succeed although the
# proxy cannot use the file, and HAProxy ignores a signal that comes during a reload.
set -eu
if [ $# -ne 2 ]; then echo "usage: reload.sh SIGNAL PIDFILE" >&2; exit 2; fi
if [ ! -s "$2" ]; then echo "$2 is missing or empty: start the proxy, or name its pid file" >&2; exit 1; fi
read -r master <"$2" || true
workers() { grep -ls "^PPid:[[:space:]]*$master\$" /proc/[0-9]*/status || true; }
# HAProxy still ignores USR2 for a moment after its new worker has started.
end=$(($(date +%s) + 3))
while [ "$1" = USR2 ] && grep -qs '^SigIgn:.*[89a-f]..$' "/proc/$master/status" && [ "$(date +%s)" -lt "$end" ]; do
  sleep 0.02
done
before=$(workers)
for _ in 1 2 3; do
  kill -"$1" "$master"
  end=$(($(date +%s) + 6))
  while [ "$(date +%s)" -lt "$end" ]; do
    for worker in $(workers); do
      case $before in *"$worker"*) ;; *) exit 0 ;; esac
    done
    sleep 0.1
  done
done
echo "the proxy has started no new worker: its own log says why" >&2
exit 1
