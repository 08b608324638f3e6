#!/bin/sh
# Reloads HAProxy, and waits until a new worker runs. The argument is HAProxy's pid file.
# HAProxy ignores a signal that comes during a reload, so a command that does not wait,
# such as 'systemctl reload haproxy', can lose the last change of a large file.
set -eu
master=$(cat "${1:-/run/haproxy.pid}")
newest() { pgrep -n -P "$master" || true; }
before=$(newest)
while :; do
  kill -USR2 "$master"
  for _ in $(seq 150); do
    sleep 0.02
    now=$(newest)
    if [ -n "$now" ] && [ "$now" != "$before" ]; then exit 0; fi
  done
done
