// Package prometheus tests deploy/prometheus and deploy/grafana with a real
// Prometheus, which scrapes a fleet of firebreak dev.
package prometheus
