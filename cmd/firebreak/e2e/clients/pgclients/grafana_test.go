//go:build integration

package pgclients

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/lib/pq"
	"go.yaml.in/yaml/v3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Grafana cannot be installed from the registries that the tests use. So these tests send what its
// PostgreSQL data source sends: the text of a query as one simple query, with lib/pq or with
// pgconn, depending on Grafana's version.

const deployed = "../../../../../deploy/grafana/"

// source runs a query as Grafana does. Its first row has the names of the columns.
type source func(sql string) ([][]any, error)

// eachSource connects as datasource.yml says, and runs Grafana's health check, which is a ping.
func (w *world) eachSource(t *testing.T, test func(*testing.T, source)) {
	t.Run("pq", func(t *testing.T) {
		connector, err := pq.NewConnector(w.provisioned(t, false))
		harness.Check(t, err)
		db := sql.OpenDB(connector)
		defer db.Close()
		harness.Check(t, db.Ping())
		test(t, func(sql string) ([][]any, error) {
			columns, rows, err := queryStandard(t.Context(), db, sql)
			return append([][]any{{strings.Join(columns, "|")}}, rows...), err
		})
	})
	t.Run("pgconn", func(t *testing.T) {
		conn, err := pgconn.Connect(t.Context(), w.provisioned(t, true))
		harness.Check(t, err)
		defer conn.Close(context.Background())
		harness.Check(t, conn.Ping(t.Context()))
		test(t, func(sql string) ([][]any, error) {
			results, err := conn.Exec(t.Context(), sql).ReadAll()
			if err != nil {
				return nil, err
			}
			return selected(t, results), nil
		})
	})
}

// selected decodes the results whose command tag is SELECT. Grafana ignores the others.
func selected(t *testing.T, results []*pgconn.Result) (rows [][]any) {
	types := pgtype.NewMap()
	for _, r := range results {
		if !r.CommandTag.Select() {
			continue
		}
		var names []any
		for _, f := range r.FieldDescriptions {
			names = append(names, f.Name)
		}
		rows = append(rows, names)
		for _, values := range r.Rows {
			row := make([]any, len(values))
			for i, f := range r.FieldDescriptions {
				harness.Check(t, types.Scan(f.DataTypeOID, f.Format, values[i], &row[i]))
			}
			rows = append(rows, row)
		}
	}
	return rows
}

// provisioned returns the connection string that Grafana makes of datasource.yml, plus our options.
// With remote, it first edits the file as its comment says.
func (w *world) provisioned(t *testing.T, remote bool) string {
	data, err := os.ReadFile(deployed + "datasource.yml")
	harness.Check(t, err)
	text := strings.Replace(string(data), "127.0.0.1:7604", w.router.Postgres, 1)
	if remote {
		text = strings.NewReplacer(w.router.Postgres, w.tlsRouter.Postgres, "      sslmode: disable\n", "", "    # ", "    ",
			"/etc/grafana/firebreak-ca.pem", w.file("ca.pem"), "TOKEN", token).Replace(text)
	}
	var file struct {
		Datasources [2]struct {
			URL, User string
			Data      map[string]string `yaml:"jsonData"`
			Secure    map[string]string `yaml:"secureJsonData"`
		}
	}
	harness.Check(t, yaml.Unmarshal([]byte(text), &file))
	s := file.Datasources[0]
	host, port, err := net.SplitHostPort(s.URL)
	harness.Check(t, err)
	return fmt.Sprintf("user='%s' password='%s' host='%s' dbname='%s' port=%s sslmode='%s' sslrootcert='%s' options='%s'",
		s.User, s.Secure["password"], host, s.Data["database"], port, s.Data["sslmode"], s.Data["sslRootCertFile"], options)
}

// dashboard returns the queries of machines.json by the name of their variable or the title of
// their panel. A variable that selection lacks has the value All.
func dashboard(t *testing.T, selection map[string]string) map[string]string {
	data, err := os.ReadFile(deployed + "machines.json")
	harness.Check(t, err)
	var d struct {
		Templating struct {
			List []struct{ Name, Type, Query, AllValue string }
		}
		Panels []struct {
			Title   string
			Targets []struct{ RawSQL string }
		}
	}
	harness.Check(t, json.Unmarshal(data, &d))
	queries := map[string]string{}
	var values []string
	for _, v := range d.Templating.List {
		if v.Type != "query" {
			continue
		}
		queries[v.Name] = v.Query
		value := v.AllValue // Grafana inserts it as it is, and puts selected values in quotes
		if s, ok := selection[v.Name]; ok {
			value = "'" + strings.ReplaceAll(s, ",", "','") + "'"
		}
		values = append(values, "$"+v.Name, value)
	}
	for _, p := range d.Panels {
		for _, target := range p.Targets {
			queries[p.Title] += strings.NewReplacer(values...).Replace(target.RawSQL)
		}
	}
	return queries
}

// shows checks the results of queries. The text of a number does not show its type, so it checks
// that no text looks like a number: Grafana draws no text. want must have every query.
func shows(t *testing.T, query source, queries, want map[string]string) {
	t.Helper()
	if len(queries) != len(want) {
		t.Errorf("%d queries, want %d", len(queries), len(want))
	}
	for name, sql := range queries {
		prints(t, name+": "+want[name], name+": "+shown(query(sql)))
	}
}

// shown returns the result of a query in the form that shows compares.
func shown(rows [][]any, err error) string {
	if err != nil {
		return regexp.MustCompile(`.*\bsyd\b.*`).ReplaceAllString(err.Error(), "syd is missing")
	}
	if len(rows) > 0 && strings.HasSuffix(format(rows[:1]), "|detail") { // it has the words of the operating system
		rows[0] = []any{strings.TrimSuffix(format(rows[:1]), "|detail")}
		for i := 1; i < len(rows); i++ {
			rows[i] = rows[i][:len(rows[i])-1]
		}
	}
	for _, row := range rows {
		for i, v := range row {
			if text, ok := v.(string); ok && strings.Trim(text, "0123456789.") == "" {
				row[i] = "text " + text
			}
		}
	}
	text := regexp.MustCompile(`unreachable|timeout`).ReplaceAllString(format(rows), "DOWN")
	return regexp.MustCompile(`\b\d{13}\b`).ReplaceAllString(text, "TIME")
}

// publish starts machines. Their ids begin with the name of their app.
func (w *world) publish(t *testing.T, region fleet.Region, health map[string]regionv1.HealthStatus) {
	var req regionv1.PublishRequest
	for id, status := range health {
		app, _, _ := strings.Cut(id, "-")
		req.Machines = append(req.Machines, &regionv1.Machine{Id: id, App: app, State: regionv1.MachineState_MACHINE_STATE_STARTED, Health: status})
	}
	_, err := w.Daemon(w.Plan().In(region)[0]).Publish(t.Context(), &req)
	harness.Check(t, err)
}

const (
	healths = "passing|warning|failing, "
	totals  = "passing|warning|failing|missing regions, "
)

func (w *world) grafanaWhileAlive(t *testing.T) {
	const unknown, passing, warning, failing = 0, 1, 2, 3
	w.publish(t, "ams", map[string]regionv1.HealthStatus{"web-1": passing, "web-2": passing, "db-1": unknown})
	w.publish(t, "iad", map[string]regionv1.HealthStatus{"web-3": passing, "web-4": failing, "db-2": warning, "api-1": passing})
	w.publish(t, "syd", map[string]regionv1.HealthStatus{"web-5": passing})
	w.eachSource(t, func(t *testing.T, query source) {
		shows(t, query, dashboard(t, nil), map[string]string{
			"region":              "region, ams, iad, syd",
			"app":                 "app, api, db, web",
			"Regions":             "region|state, ams|live, iad|live, syd|live",
			"Machines by health":  totals + "6|1|1|none",
			"Machines by app":     "app|" + healths + "web|4|0|1, db|1|1|0, api|1|0|0",
			"Machines by region":  "region|" + healths + "ams|3|0|0, iad|2|1|1, syd|1|0|0",
			"Apps in each region": "app|region|" + healths + "web|iad|1|0|1, api|iad|1|0|0, db|ams|1|0|0, db|iad|0|1|0, web|ams|2|0|0, web|syd|1|0|0",
			"Failing machines":    "app|region|worker|id|time, web|iad|iad-1|web-4|TIME",
		})
		none := dashboard(t, map[string]string{"region": "syd", "app": "db"})["Machines by health"]
		shows(t, query, map[string]string{"none": none}, map[string]string{"none": totals + "0|0|0|none"})
		editor(t, query)
	})
}

// editor asks for the version, tables and columns, as the query editor does, and sends expanded macros.
func editor(t *testing.T, query source) {
	text, err := os.ReadFile("testdata/grafana.sql")
	harness.Check(t, err)
	for block := range strings.SplitSeq(string(text), "\n\n") {
		sql, want, found := strings.Cut(block, "\n-- matches: ")
		if !found {
			continue
		}
		rows, err := query(sql)
		if got := format(rows); err != nil || !regexp.MustCompile(strings.TrimSpace(want)).MatchString(got) {
			t.Errorf("%s\ngot %s, %v\nwant a match of %s", sql, got, err, want)
		}
	}
}

// With its defaults, every panel shows the live regions and names the dead one.
func (w *world) grafanaWhileDead(t *testing.T) {
	w.eachSource(t, func(t *testing.T, query source) {
		want := map[string]string{
			"region":              "region, ams, iad, syd",
			"app":                 "app, api, db, web",
			"Regions":             "region|state, syd|DOWN, ams|live, iad|live",
			"Machines by health":  totals + "5|1|1|syd",
			"Machines by app":     "app|" + healths + "(missing: syd)|null|null|null, web|3|0|1, db|1|1|0, api|1|0|0",
			"Machines by region":  "region|" + healths + "ams|3|0|0, iad|2|1|1, syd (DOWN)|null|null|null",
			"Apps in each region": "app|region|" + healths + "(DOWN)|syd|null|null|null, web|iad|1|0|1, api|iad|1|0|0, db|ams|1|0|0, db|iad|0|1|0, web|ams|2|0|0",
			"Failing machines":    "app|region|worker|id|time, (DOWN)|syd|null|null|null, web|iad|iad-1|web-4|TIME",
		}
		shows(t, query, dashboard(t, nil), want)

		// The connection that the panels have used accepts no partial answer. The table of coverage is never partial.
		prints(t, "syd is missing", shown(query("SELECT count(*) FROM fleet_current")))
		prints(t, "region, syd", shown(query("SELECT region FROM fleet_coverage WHERE NOT covered")))
		prints(t, "region|state, syd|DOWN", shown(query(dashboard(t, map[string]string{"region": "syd"})["Regions"])))

		want["Regions"] = "region|state, ams|live, iad|live"
		want["Machines by health"] = totals + "4|1|1|none"
		want["Machines by app"] = "app|" + healths + "web|3|0|1, db|1|1|0"
		want["Machines by region"] = "region|" + healths + "ams|3|0|0, iad|1|1|1"
		want["Apps in each region"] = "app|region|" + healths + "web|iad|1|0|1, db|ams|1|0|0, db|iad|0|1|0, web|ams|2|0|0"
		want["Failing machines"] = "app|region|worker|id|time, web|iad|iad-1|web-4|TIME"
		shows(t, query, dashboard(t, map[string]string{"region": "ams,iad", "app": "db,web"}), want)
	})
}
