//go:build integration

package prometheus

import (
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

const deployed = "../../../../../deploy/"

// The states of a process, in minutes: all is well; then not; it does not answer;
// it is back, and has not noticed yet; it has; and all is well again.
var times = []struct {
	state   byte
	minutes int
}{{'+', 5}, {'-', 25}, {' ', 20}, {'0', 3}, {'-', 17}, {'+', 10}}

// trip is what an alert looks at, and values of it.
type trip struct {
	series    string // with its own labels
	good, bad float64
	fresh     float64 // just after a start
	ages      bool    // values are moments: how many seconds ago
}

// none is the value of a series that is absent.
var none = math.NaN()

// listed is an alarm of node fra/f1 that a router lists while it lasts.
func listed(kind, cause string) trip {
	return trip{fmt.Sprintf(`firebreak_router_trouble_since_seconds{role="router",kind=%q,cause=%q,region="fra",place="fra/f1"}`, kind, cause), none, 600, none, false}
}

// trips has the histories that trip each alert, by its name. A further history of an alert has
// a few words after the name.
var trips = map[string][]trip{
	"FirebreakRegionNotCovered": {
		{`firebreak_router_region_covered{role="router",region="fra"}`, 1, 0, 1, false}, {`firebreak_router_directory_age_seconds{role="router"}`, 1, 1, -1, false},
	},
	"FirebreakDirectoryOld":                {{`firebreak_router_directory_age_seconds{role="router"}`, 1, 60, -1, false}},
	"FirebreakNodeCannotSpeakForItsRegion": {{`firebreak_region_fit{role="region",region="fra"}`, 1, 0, 1, false}},
	"FirebreakNodeBehind":                  {{`firebreak_replica_behind_versions{role="region",region="fra"}`, 0, 3, 0, false}},
	"FirebreakMachinesContested":           {{`firebreak_region_contested_machines{role="region",region="fra"}`, 0, 1, 0, false}},
	"FirebreakMachinesInSeveralRegions":    {{`firebreak_router_contested_machines{role="router"}`, 0, 1, 0, false}},
	"FirebreakWithdrawalsHeld":             {{`firebreak_report_held_withdrawals{role="region",region="fra"}`, 0, 1, 0, false}},
	"FirebreakRecordsWithheld":             {{`firebreak_store_withheld_records{role="region",region="fra"}`, 0, 1, 0, false}},
	"FirebreakMachinesUnconfirmed":         {{`firebreak_region_unconfirmed_machines{role="region",region="fra"}`, 0, 1, 0, false}},
	"FirebreakMachinesEnded":               {{`firebreak_region_machines_ended_at_once{role="region",region="fra"}`, 0, 150, 0, false}},
	"FirebreakCertificateEnds":             {{`firebreak_certificate_not_after_seconds{role="global"}`, -30 * 86400, -86400, -86400, true}},
	"FirebreakAppShort": {
		{`firebreak_region_app_healthy_machines{region="fra",app="web"}`, 6, 2, none, false}, {`firebreak_region_app_machines{region="fra",app="web"}`, 6, 6, none, false},
	},
	"FirebreakAppShort beyond the limit of series": {{`firebreak_region_omitted_apps{region="fra",short="true"}`, 0, 7, none, false}},
	"FirebreakDiskFull": {
		{`firebreak_disk_free_bytes{role="router"}`, 3000, 999, 3000, false}, {`firebreak_disk_needed_bytes{role="router"}`, 1000, 1000, 1000, false},
	},
	"FirebreakDiskFull without writes":     {{`firebreak_disk_writable{role="global"}`, 1, 0, 1, false}},
	"FirebreakDiskSlow":                    {{`firebreak_disk_fsync_seconds{role="edge"}`, 0, 8, 0, false}},
	"FirebreakCertificateEnds of a caller": {listed("certificate", "caller-expires")},
	"FirebreakRenewalOverdue":              {listed("renewal", "renewal-overdue")},
	"FirebreakCertificateEnds of a process that renews it": { // it is short all the time
		{`firebreak_certificate_not_after_seconds{role="global"}`, -86400, -86400, -86400, true},
		{`firebreak_certificate_renews_seconds{role="global"}`, -600, 7200, 7200, true},
	},
	"FirebreakNodeUnreachable":   {listed("node-unreachable", "unreachable")},
	"FirebreakNodeAlone":         {listed("alone", "isolated")},
	"FirebreakNodeFlapping":      {listed("flapping", "flaps")},
	"FirebreakEdgeDown":          {listed("edge-silent", "edge-gone")},
	"FirebreakCheckpointsBehind": {{`firebreak_checkpoint_alive_timestamp_seconds{role="region",region="fra"}`, 60, 1e9, 1e9, true}},
	"FirebreakProxyNotUpdated":   {listed("template", "template-fails")},
	"FirebreakProxyBroken":       {listed("proxy-broken", "proxy-hangs")},
	"FirebreakChangesHeld":       {{`firebreak_router_canary_holds{role="router"}`, 0, 1, 0, false}},
	"FirebreakAppSpills":         {{`firebreak_router_warnings{role="router",kind="spill",region="fra"}`, none, 1, none, false}},
	"FirebreakWarning":           {{`firebreak_router_warnings{role="router",kind="chain"}`, none, 1, none, false}},
	"FirebreakRequestsFail":      {{`firebreak_router_warnings{role="router",kind="requests"}`, none, 1, none, false}},
	"FirebreakNeedsAttention":    {{`firebreak_router_troubles{role="router",kind="schema",region="fra"}`, none, 1, none, false}, listed("schema", "schema-not-loaded")},
}

// history writes the values of a trip, one a minute.
func (t trip) history() string {
	var out []string
	for _, time := range times {
		for range time.minutes {
			v := map[byte]float64{'+': t.good, '-': t.bad, '0': t.fresh}[time.state]
			if t.ages {
				v = max(0, float64(60*len(out))-v)
			}
			text := fmt.Sprintf("%.0f", v)
			if time.state == ' ' || math.IsNaN(v) {
				text = "stale" // as Prometheus marks a series that a scrape does not bring
			}
			out = append(out, text)
		}
	}
	return strings.Join(out, " ")
}

// up is whether the process answers meanwhile.
func up() string {
	var out []string
	for _, time := range times {
		v := "1"
		if time.state == ' ' {
			v = "0"
		}
		out = append(out, slices.Repeat([]string{v}, time.minutes)...)
	}
	return strings.Join(out, " ")
}

// inputOf writes the series of process n1 that has some trips.
func inputOf(trips []trip) string {
	var text strings.Builder
	for i, trip := range trips {
		name, labels, _ := strings.Cut(strings.TrimSuffix(trip.series, "}"), "{")
		const target = `node="n1",instance="n1:1",job="firebreak"`
		fmt.Fprintf(&text, "  - {series: '%s{%s,%s}', values: '%s'}\n", name, labels, target, trip.history())
		if i == 0 {
			fmt.Fprintf(&text, "  - {series: 'up{%s,%s}', values: '%s'}\n", labels, target, up())
		}
	}
	return text.String()
}

// rule is the text of a recording rule or of an alert.
type rule struct {
	name, text string
	isAlert    bool
}

// readRules returns the rules in their order.
func readRules(t *testing.T) (rules []rule) {
	t.Helper()
	file, err := os.ReadFile(deployed + "prometheus/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?m)^      - (alert|record): (.+)\n(        .*\n)+`).FindAllStringSubmatch(string(file), -1) {
		rules = append(rules, rule{name: m[2], text: m[0], isAlert: m[1] == "alert"})
	}
	return rules
}

// alertNames lists the alerts of the rules.
func alertNames(t *testing.T) (names []string) {
	t.Helper()
	for _, r := range readRules(t) {
		if r.isAlert {
			names = append(names, r.name)
		}
	}
	return names
}

// rulesOf returns a file with one alert, and with all rules that it depends on.
func rulesOf(t *testing.T, alert string) string {
	t.Helper()
	var text string
	for _, r := range slices.Backward(readRules(t)) { // a rule reads only the rules before it
		if r.name == alert || strings.Contains(text, r.name) || r.isAlert && strings.Contains(text, "ALERTS") {
			text = r.text + text
		}
	}
	file := filepath.Join(t.TempDir(), "alerts.yml")
	if err := os.WriteFile(file, []byte("groups:\n  - name: firebreak\n    rules:\n"+text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// testFile writes a file with tests of some rules. A longer interval between evaluations is quicker.
func testFile(t *testing.T, rules, interval, tests string) string {
	t.Helper()
	path, err := filepath.Abs(rules)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "test.yml")
	if err := os.WriteFile(file, fmt.Appendf(nil, "rule_files: [%q]\nevaluation_interval: %s\ntests:\n%s", path, interval, tests), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// promtool runs tests of all rules, which it evaluates once a minute.
func promtool(t *testing.T, tests string) {
	t.Helper()
	promtoolEvery(t, "1m", tests)
}

// promtoolEvery evaluates the rules at another interval.
func promtoolEvery(t *testing.T, interval, tests string) {
	t.Helper()
	runTestFiles(t, testFile(t, deployed+"prometheus/alerts.yml", interval, tests))
}

// runTestFiles runs tests with Prometheus' own tool.
func runTestFiles(t *testing.T, files ...string) {
	t.Helper()
	tool := need.Program(t, "promtool")
	if out, err := exec.CommandContext(t.Context(), tool, append([]string{"test", "rules"}, files...)...).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// Each alert fires once what it looks at has gone wrong, and until it is well again,
// whatever its process says, or does not say, in between.
func TestAnAlertEndsWithItsAlarm(t *testing.T) {
	for _, name := range alertNames(t) {
		watchesAnswers := slices.Contains([]string{"FirebreakNodeDown", "FirebreakNoTargets", "FirebreakNodeRestarts"}, name)
		if len(trips[name]) == 0 && !watchesAnswers {
			t.Errorf("no history trips %s", name)
		}
	}
	var files []string
	for _, history := range slices.Sorted(maps.Keys(trips)) {
		var text strings.Builder
		name, _, _ := strings.Cut(history, " ")
		fmt.Fprintf(&text, "- name: %s\n  interval: 1m\n  input_series:\n%s", history, inputOf(trips[history]))
		text.WriteString("  promql_expr_test:\n")
		firing := func(minute int, want string) {
			fmt.Fprintf(&text, "  - {expr: 'count(ALERTS{alertname=\"%s\",alertstate=\"firing\"})', eval_time: %dm, exp_samples: %s}\n", name, minute, want)
		}
		firing(4, "[]")
		for _, minute := range []int{29, 30, 36, 49, 50, 51, 52, 53, 54, 60, 69} {
			firing(minute, "[{labels: '{}', value: 1}]")
		}
		firing(79, "[]")
		files = append(files, testFile(t, rulesOf(t, name), "1m", text.String()))
	}
	runTestFiles(t, files...)
}

// fleetOf is what Prometheus has of two regions of two nodes, two global nodes and two
// routers for an hour, after some of them have gone.
func fleetOf(gone func(role, region, node string) bool) string {
	var b strings.Builder
	series := func(name, role, region, node, more string, value int) {
		if region != "" {
			more += `,region="` + region + `"`
		}
		fmt.Fprintf(&b, "  - {series: '%s{job=\"firebreak\",role=\"%s\",node=\"%s\",instance=\"%s:1\"%s}', values: '%dx60'}\n", name, role, node, node, more, value)
	}
	is := func(ok bool) int {
		if ok {
			return 1
		}
		return 0
	}
	global := !gone("global", "", "g1") || !gone("global", "", "g2")
	for _, p := range [][3]string{{"region", "ams", "a1"}, {"region", "ams", "a2"}, {"region", "fra", "f1"}, {"region", "fra", "f2"}, {"global", "", "g1"}, {"global", "", "g2"}, {"router", "", "r1"}, {"router", "", "r2"}} {
		role, region, node := p[0], p[1], p[2]
		series("up", role, region, node, "", is(!gone(role, region, node)))
		if role != "router" || gone(role, region, node) {
			continue
		}
		series("firebreak_router_directory_age_seconds", role, "", node, "", 1+59*(1-is(global)))
		for region, gateway := range map[string]string{"ams": "a1", "fra": "f1"} {
			answers := !gone("region", region, gateway)
			series("firebreak_router_region_covered", role, region, node, "", is(global && answers))
		}
	}
	return b.String()
}

// An alarm that follows from another one has no alert of its own; all others have one.
func TestOneCauseIsOneAlert(t *testing.T) {
	var text strings.Builder
	for _, tt := range []struct {
		name   string
		gone   func(role, region, node string) bool
		alerts string
	}{
		{"all is well", func(_, _, _ string) bool { return false }, ""},
		{"one node", func(_, _, node string) bool { return node == "a2" }, "FirebreakNodeDown a2"},
		{"one global node", func(_, _, node string) bool { return node == "g1" }, "FirebreakNodeDown g1"},
		{"one router", func(_, _, node string) bool { return node == "r1" }, "FirebreakNodeDown r1"},
		{"a region", func(_, region, _ string) bool { return region == "fra" }, "FirebreakRegionNotCovered fra"},
		{"the gateway of a region of two", func(_, _, node string) bool { return node == "f1" }, "FirebreakRegionNotCovered fra"},
		{"a region and a node", func(_, region, node string) bool { return region == "fra" || node == "a2" }, "FirebreakRegionNotCovered fra, FirebreakNodeDown a2"},
		{"all global nodes", func(role, _, _ string) bool { return role == "global" }, "FirebreakDirectoryOld"},
		{"all global nodes and a region", func(role, region, _ string) bool { return role == "global" || region == "fra" }, "FirebreakDirectoryOld, FirebreakNodeDown f1, FirebreakNodeDown f2"},
		{"the routers", func(role, _, _ string) bool { return role == "router" }, "FirebreakNodeDown r1, FirebreakNodeDown r2"},
		{"the routers and all global nodes", func(role, _, _ string) bool { return role == "router" || role == "global" }, "FirebreakNodeDown r1, FirebreakNodeDown r2, FirebreakNodeDown g1, FirebreakNodeDown g2"},
	} {
		fmt.Fprintf(&text, "- name: %s\n  interval: 1m\n  input_series:\n%s  promql_expr_test:\n", tt.name, fleetOf(tt.gone))
		text.WriteString("  - expr: 'count by (alertname, region, node) (label_replace(ALERTS{alertstate=\"firing\"}, \"region\", \"\", \"node\", \".+\"))'\n    eval_time: 30m\n    exp_samples:\n")
		for one := range strings.SplitSeq(tt.alerts, ", ") {
			alert, of, _ := strings.Cut(one, " ")
			switch {
			case one == "":
				continue
			case alert == "FirebreakNodeDown":
				of = `,node="` + of + `"`
			case of != "":
				of = `,region="` + of + `"`
			}
			fmt.Fprintf(&text, "    - {labels: '{alertname=\"%s\"%s}', value: 1}\n", alert, of)
		}
	}
	promtoolEvery(t, "5m", text.String())
}

// A Prometheus that starts while its router is down has no series, which looks as if all
// were well.
func TestThatNothingIsKnownIsAnAlert(t *testing.T) {
	promtool(t, `
- interval: 1m
  input_series:
  - {series: 'up{job="firebreak",role="router",node="r1"}', values: '_x30 0x30'}
  promql_expr_test:
  - {expr: 'count(ALERTS{alertname="FirebreakNoTargets",alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: '{}', value: 1}]}
  - {expr: 'count(ALERTS{alertname="FirebreakNoTargets"})', eval_time: 40m, exp_samples: []}
`)
}

// A process that ends again and again answers often enough to be up.
func TestRestartsAreAnAlert(t *testing.T) {
	promtool(t, `
- interval: 1m
  input_series:
  - {series: 'process_start_time_seconds{job="firebreak",role="region",node="w1"}', values: '1x30 2x4 3x4 4x4 5x4 5x60'}
  promql_expr_test:
  - {expr: 'count(ALERTS{alertname="FirebreakNodeRestarts"})', eval_time: 35m, exp_samples: []}
  - {expr: 'count(ALERTS{alertname="FirebreakNodeRestarts"})', eval_time: 50m, exp_samples: [{labels: '{}', value: 1}]}
  - {expr: 'count(ALERTS{alertname="FirebreakNodeRestarts"})', eval_time: 90m, exp_samples: []}
`)
}

// An alarm that has an alert of its own is told by that one.
func TestOnlyAlarmsWithoutAnAlertNeedAttention(t *testing.T) {
	promtool(t, `
- interval: 1m
  input_series:
  - {series: 'up{job="firebreak",role="router",node="r1",instance="r1:1"}', values: '1x60'}
  - {series: 'firebreak_router_troubles{job="firebreak",role="router",node="r1",instance="r1:1",kind="schema",region="fra"}', values: '1x60'}
  - {series: 'firebreak_router_troubles{job="firebreak",role="router",node="r1",instance="r1:1",kind="withheld",region="fra"}', values: '1x60'}
  - {series: 'firebreak_router_troubles{job="firebreak",role="router",node="r1",instance="r1:1",kind="withheld",region="ams"}', values: '1x60'}
  - {series: 'firebreak_store_withheld_records{job="firebreak",role="region",region="fra",node="f1",instance="f1:1"}', values: '3x60'}
  promql_expr_test:
  - expr: 'count by (kind, region) (ALERTS{alertname="FirebreakNeedsAttention",alertstate="firing"})'
    eval_time: 50m
    exp_samples: [{labels: '{kind="schema",region="fra"}', value: 1}, {labels: '{kind="withheld",region="ams"}', value: 1}]
`)
}

// A bad row is held by every router, and each of them reports it as an alarm too.
func TestAHoldIsOneAlert(t *testing.T) {
	promtool(t, `
- interval: 1m
  input_series:
  - {series: 'up{job="firebreak",role="router",node="r1",instance="r1:1"}', values: '1x60'}
  - {series: 'up{job="firebreak",role="router",node="r2",instance="r2:1"}', values: '1x60'}
  - {series: 'firebreak_router_canary_holds{job="firebreak",role="router",node="r1",instance="r1:1"}', values: '1x60'}
  - {series: 'firebreak_router_canary_holds{job="firebreak",role="router",node="r2",instance="r2:1"}', values: '1x60'}
  - {series: 'firebreak_router_troubles{job="firebreak",role="router",node="r1",instance="r1:1",kind="held"}', values: '2x60'}
  - {series: 'firebreak_router_troubles{job="firebreak",role="router",node="r2",instance="r2:1",kind="held"}', values: '2x60'}
  promql_expr_test:
  - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
    eval_time: 50m
    exp_samples: [{labels: '{alertname="FirebreakChangesHeld"}', value: 1}]
`)
}
