package core_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// restored returns a machine as a region sends it from a checkpoint.
func restored(id, address string, change ...func(*regionv1.Machine)) *regionv1.Machine {
	m := machine(id, address)
	m.Metadata = `{"firebreak":{"source":"docker","restored":true}}`
	for _, apply := range change {
		apply(m)
	}
	return m
}

// wantPool checks the machines of the pool as ID@ADDRESS. A suspect one ends in "?".
func wantPool(t *testing.T, app *core.App, want string) {
	t.Helper()
	var words []string
	for _, e := range app.Endpoints {
		word := fmt.Sprintf("%s@%s", e.Machine, e.Addresses[0])
		if e.Suspect {
			word += "?"
		}
		words = append(words, word)
	}
	if got := strings.Join(words, " "); got != want {
		t.Fatalf("got %q, want %q", got, want)
	}
}

func TestAProxyKeepsItsOwnVersionOfARestoredMachine(t *testing.T) {
	for _, tc := range []struct {
		name   string
		change func(*regionv1.Machine)
		want   string
	}{
		{"at an older address", func(*regionv1.Machine) {}, "1@10.0.0.1"},
		{"not started yet", func(m *regionv1.Machine) { m.Routable = false }, "1@10.0.0.1"},
		{"its node is down", func(m *regionv1.Machine) { m.Suspect = true }, "1@10.0.0.1?"},
		{"displaced", func(m *regionv1.Machine) {
			m.DisplacedBy = "other"
			m.Current = false
			m.Routable = false
		}, ""},
		{"taken over", func(m *regionv1.Machine) { m.Current = false }, ""},
		{"drained", func(m *regionv1.Machine) { m.Metadata = `{"firebreak":{"drained":true,"restored":true}}` }, ""},
	} {
		m := restored("1", "10.0.0.11", tc.change)
		t.Run(tc.name+" abroad", func(t *testing.T) {
			c := &catalog{Core: core.New("")}
			c.feed(in("iad", withDigit("1")))
			c.feed(in("iad", m), in("iad", restored("2", "10.0.0.2")))
			wantPool(t, c.app, tc.want)
		})
		t.Run(tc.name+" at home", func(t *testing.T) {
			h := warmHomed(t)
			h.list("ams")
			h.watchMachines(true, m, restored("2", "10.0.0.2"))
			h.router(in("iad", m), in("iad", restored("2", "10.0.0.2")))
			h.pass(time.Minute)
			wantPool(t, h.apps["web"], tc.want)
		})
	}
}

func TestANewProxyGetsARestoredMachineOnceItsDaemonListsIt(t *testing.T) {
	h := coldHomed(t)
	h.connect()
	h.watchMachines(true, restored("1", "10.0.0.11"))
	h.list("iad")
	h.router(in("iad", restored("1", "10.0.0.11")))
	h.list("ams")
	h.announce()
	h.pass(time.Minute)
	h.want("") // not complete: the app has a machine
	h.publish("1")
	h.pass(time.Second)
	wantPool(t, h.apps["web"], "1@10.0.0.1")
}

func TestARestoredMachineUndoesNoEnd(t *testing.T) {
	h := warmHomed(t)
	h.deploy("1", "2")
	h.change(restored("1", "10.0.0.1"))
	wantPool(t, h.apps["web"], "2@10.0.0.2")
}
