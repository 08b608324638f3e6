#!/bin/sh
# Applies the EndpointSlices that the template kubernetes-import has written, and then deletes those of
# earlier runs. It needs curl 7.76 or later, and a pod whose service account has the verbs create, patch
# and deletecollection on endpointslices.
#
#   sh kubernetes-apply.sh FILE [DIRECTORY_OF_THE_SERVICE_ACCOUNT]
set -eu
file=$1
account=${2:-/var/run/secrets/kubernetes.io/serviceaccount}
host=${KUBERNETES_SERVICE_HOST:?run this in a pod}
case $host in *:*) host="[$host]" ;; esac
namespace=$(cat "$account/namespace")
token=$(cat "$account/token")
url=https://$host:$KUBERNETES_SERVICE_PORT/apis/discovery.k8s.io/v1/namespaces/$namespace/endpointslices

# request METHOD PATH prints options for curl, which reads them from a pipe: arguments would show the token.
request() {
  printf '%s\n' "request = $1" "url = \"$url$2&pretty=false\"" "header = \"Authorization: Bearer $token\"" \
    "cacert = \"$account/ca.crt\"" "output = \"$file.answer\"" \
    'noproxy = *' 'connect-timeout = 2' 'max-time = 20' globoff http1.1 fail-with-body
}

# Within one period, send only the lines that have changed. After a failure, send all.
period=$(head -n 1 "$file")
if grep -qsxF "$period" "$file.applied"; then
  grep -vxFf "$file.applied" "$file" >"$file.changed" || [ $? = 1 ]
else
  cp "$file" "$file.changed"
fi
rm -f "$file.applied"

names=$(sed -n 's/^slice \([^ ]*\) .*/,metadata.name!=\1/p' "$file" | tr -d '\n')
kept=$(sed -n 's|^keep |,kubernetes.io/service-name!=|p' "$file" | tr -d '\r\n')
status=0
{
  while read -r kind name body; do
    [ "$kind" = slice ] || continue
    request PATCH "/$name?fieldManager=firebreak-import&force=true"
    printf '%s\n' 'header = "Content-Type: application/apply-patch+yaml"' "data-raw = \"$body\"" next
  done <"$file.changed"
  request DELETE "?labelSelector=endpointslice.kubernetes.io/managed-by=firebreak-import$kept&fieldSelector=${names#,}"
} | curl --disable --silent --show-error --fail-early --config - || status=$?

case $status in
0) cp "$file" "$file.applied" ;;
22) head -c 450 "$file.answer" ;; # the API server's reason
esac
exit $status
