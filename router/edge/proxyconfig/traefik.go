package proxyconfig

import (
	"net/netip"
	"strings"
	"text/template"
	"time"
)

// Traefik has what the static configuration of Traefik depends on.
type Traefik struct {
	HTTP, HTTPS, Health, Private, ACME string // as in the table [proxy]
	Count                              string // as backend.Proxy.CountAt returns it
	Directory                          string // has the output of the example traefik-routes
	Storage                            string // the file in which Traefik keeps its certificates from ACME

	Lifetime  time.Duration  // from proxy.acme_lifetime
	Balancers []netip.Prefix // from proxy.trusted_balancers
}

// TraefikEnvironment makes Traefik collect garbage less often. It builds all routers anew at each change.
const TraefikEnvironment = "GOGC=300"

// TraefikStatic returns the static configuration that the example traefik-routes needs.
func TraefikStatic(t Traefik) string {
	var text strings.Builder
	_ = template.Must(template.New("").Parse(traefikStatic)).Execute(&text, t) // it uses only fields that exist
	return text.String()
}

const traefikStatic = `{{define "entry"}}
    # This timer would cut uploads and gRPC streams, even while data flows.
    transport: {respondingTimeouts: {readTimeout: 0s}}
    {{- with .Balancers}}
    forwardedHeaders:
      trustedIPs:
      {{- range .}}
      - "{{.}}"
      {{- end}}
    {{- end}}
{{- end -}}
# Traefik reads this file only at its start. Keep the addresses, the balancers and the ACME server
# equal to those in the table [proxy] of Firebreak's edge.
global:
  checkNewVersion: false
  sendAnonymousUsage: false
providers:
  providersThrottleDuration: 200ms
  file:
    directory: {{printf "%q" .Directory}}
{{- if .Health}}
ping: {manualRouting: true}
{{- end}}
{{- if .Count}}
# The edge counts the requests and errors of each machine by these.
metrics:
  prometheus: {manualRouting: true, addEntryPointsLabels: false, addRoutersLabels: true, buckets: [1]}
{{- end}}
entryPoints:
{{- with .Count}}
  firebreak-count:
    address: "{{.}}"
{{- end}}
{{- with .HTTP}}
  web:
    address: "{{.}}"
    {{- template "entry" $}}
    asDefault: true
    reusePort: {{ne $.Private ""}}
{{- end}}
{{- with .HTTPS}}
  websecure:
    address: "{{.}}"
    {{- template "entry" $}}
    asDefault: true
{{- end}}
{{- with .Health}}
  firebreak-health:
    address: "{{.}}"
{{- end}}
{{- with .Private}}
  firebreak-private:
    address: "{{.}}"
    {{- template "entry" $}}
    reusePort: true
{{- end}}
{{- if and .ACME .HTTPS}}
certificatesResolvers:
  firebreak:
    acme:
      caServer: "{{.ACME}}"
      storage: {{printf "%q" .Storage}}
      keyType: EC256
      {{- with .Lifetime}}
      certificatesDuration: {{printf "%.0f" .Hours}}
      {{- end}}
      {{if .HTTP}}httpChallenge: {entryPoint: web}{{else}}tlsChallenge: {}{{end}}
{{- end}}
`
