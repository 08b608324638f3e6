#!/bin/sh
# Checks the settings of routes in the output of traefik-routes.yml.tmpl:
#   traefik-check.sh /usr/local/bin/traefik {} /etc/traefik/dynamic/firebreak.yml
# One unknown key makes Traefik ignore all its files, and it has no command that checks them. So a
# second Traefik, which serves nothing, reads the settings that the current file does not have.
set -eu
if [ $# -ne 3 ]; then echo "usage: traefik-check.sh TRAEFIK NEW_FILE CURRENT_FILE" >&2; exit 2; fi
dir=$(mktemp -d)
pid=
trap '[ -z "$pid" ] || kill -KILL "$pid" 2>/dev/null || true; rm -rf "$dir"' EXIT
settings() { grep -s '^    firebreak-setting-' "$1" || true; }
{ echo none; settings "$3"; } >"$dir/current"
printf 'http:\n  middlewares:\n' >"$dir/new.yml"
settings "$2" | grep -vxFf "$dir/current" >>"$dir/new.yml" || exit 0
cat >"$dir/static.yml" <<END
global: {checkNewVersion: false, sendAnonymousUsage: false}
log: {level: DEBUG, format: json}
entryPoints: {unused: {address: "127.0.0.1:0"}}
providers: {file: {filename: "$dir/new.yml", watch: false}}
END
"$1" --configFile="$dir/static.yml" >"$dir/log" 2>&1 &
pid=$!
until grep -qs '"providerName":"file".*"Configuration received"' "$dir/log"; do
  if grep -s '"level":"error"' "$dir/log" >&2; then exit 1; fi
  if ! kill -0 "$pid" 2>/dev/null; then tail -n 5 "$dir/log" >&2; exit 1; fi
  sleep 0.05
done
