// Package pgclients tests the PostgreSQL port with real clients, against a fleet of real processes:
// psql, the drivers of Go, Python, Node.js and Java, SQLAlchemy, and the queries of the dashboard
// for Grafana.
package pgclients
