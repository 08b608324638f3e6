// Package clients groups the end-to-end tests in which another program reads a fleet. Tests of proxies
// belong in ../traffic.
//
//	page        the routers' page, in a real browser
//	pgclients   the PostgreSQL port, with psql and the drivers of Go, Python, Node.js and Java
//	prometheus  deploy/prometheus and deploy/grafana, with a real Prometheus
package clients
