//go:build integration

package upgrade

import "testing"

func TestSleepingMachinesGetNoTrafficInAnUpgradeAndARollback(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	publish := func(name, state, port string) {
		m.run("1 changed", this, "machine", "publish", name, "--app", "web", "--state", state,
			"--address", "192.0.2.1", "--port", port, "--socket", m.Socket(m.w1))
	}
	publish("first", "asleep", "8001")
	m.observe("0 of 1 machines of web get traffic", previous, "explain", "web")
	m.observe("0 of 1 machines of web get traffic; 1 asleep", this, "explain", "web")

	m.restart(this, m.w1)
	publish("second", "asleep", "8002")
	publish("awake", "started", "8003")
	m.selects("awake,first,second", previous, m.w2, "SELECT group_concat(id ORDER BY id) FROM fleet_current")
	m.observe("1 of 3 machines of web get traffic", previous, "explain", "web")

	m.restart(previous, m.w1)
	publish("second", "started", "8002")
	m.observe("2 of 3 machines of web get traffic", previous, "explain", "web")
	m.observe("2 of 3 machines of web get traffic; 1 asleep", this, "explain", "web")
}
