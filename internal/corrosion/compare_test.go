package cli_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

func TestCompareNamesRowsAndColumnsAndWritesNothing(t *testing.T) {
	m := startMove(t, corrosionSchema)
	m.run(2, "--from", words("--compare"), "the node has no table hosts; 'firebreak follow corrosion --from' adds it")
	m.addHosts(4)
	m.run(0, "--from", words("--once"))
	m.run(0, "--from", words("--compare --grace 1h"), "DIFFER") // equal sides do not wait

	m.agent.Exec("DELETE FROM hosts WHERE id = 'h1'")
	m.agent.Exec("UPDATE hosts SET region = 'ams', seen = 1 WHERE id = 'h3'")
	m.node.ok("", "exec", "DELETE FROM hosts WHERE id IN ('h2')")
	m.run(1, "--from", words("--compare --grace 10ms"), "id=h1  missing in corrosion", "id=h2  missing in firebreak", "id=h3  columns region, seen")
	m.run(1, "--from", words("--compare --grace 10ms --limit 1"), "2 more rows differ: --limit 3")
	const want = `{"equal":false,"tables":[{"table":"hosts","key_columns":["id"],"corrosion_rows":3,"firebreak_rows":3,"in_flight":0,"lasting":3,"differences":[` +
		`{"key":["h1"],"missing_in":"corrosion"},{"key":["h2"],"missing_in":"firebreak"},{"key":["h3"],"columns":["region","seen"]}]}],"problems":[]}` + "\n"
	for _, direction := range []string{"--from", "--to"} {
		got := m.run(1, direction, words("--compare --grace 10ms --tables hosts --limit 3 -o json"))
		if text := regexp.MustCompile(`,"for_ms":\d+`).ReplaceAllString(got.out, ""); text != want {
			t.Errorf("%s:\n%swant\n%s", direction, text, want)
		}
	}
	m.nodeHas(hostList, "h1:iad h3:iad h4:iad")
	if n := m.agent.Transactions(); n != 0 {
		t.Errorf("%d transactions in Corrosion", n)
	}
}

func TestCompareDoesNotCountRowsInFlight(t *testing.T) {
	m := startMove(t, corrosionSchema)
	m.run(0, "--from", words("--once"))
	m.addHosts(1)
	got := m.compare(func() { m.run(0, "--from", words("--once")) }, "--grace", "1h", "-o", "json")
	if got.code != 0 || !strings.Contains(got.out, `"in_flight":1,"lasting":0`) {
		t.Errorf("a row that arrives late: %v", got)
	}

	// This row changes all the time, and the node is always one change behind.
	n := 1
	step := func() {
		m.node.ok("", "exec", fmt.Sprintf("UPDATE hosts SET seen = %d", n))
		n++
		m.agent.Exec(fmt.Sprintf("UPDATE hosts SET seen = %d", n))
	}
	step()
	if got := m.compare(step, "--grace", "50ms"); got.code != 0 {
		t.Errorf("a busy row: %v", got)
	}
	m.agent.Exec("UPDATE hosts SET region = 'ams'")
	if got := m.compare(step, "--grace", "50ms"); got.code != 1 || !strings.Contains(got.out, "columns region  ") {
		t.Errorf("a busy row with a wrong column: %v", got)
	}
}

func TestRepeatedComparisonsAddUpTheAge(t *testing.T) {
	m := startMove(t, corrosionSchema)
	m.run(0, "--from", words("--once"))
	m.addHosts(1)
	f := m.follow("--from", words("--compare --tables hosts --grace 20ms --every 1ms --for 1h -o ndjson")...)
	eventually(t, "three comparisons", func() bool { return strings.Count(f.text(), "\n") >= 3 })
	var third struct {
		Tables []struct {
			Differences []struct {
				ForMs int `json:"for_ms"`
			}
		}
	}
	if err := json.Unmarshal([]byte(strings.Split(f.text(), "\n")[2]), &third); err != nil || third.Tables[0].Differences[0].ForMs < 60 {
		t.Errorf("after three grace periods of 20 ms: %v\n%s", err, f.text())
	}
	m.run(0, "--from", words("--once"))
	f.says(`"equal":true`) // the last comparison decides the exit code
}
