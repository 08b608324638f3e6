package table_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/region/table"
)

func TestAGoodbyeOutlivesANewCapacityAndLeavesNoTrace(t *testing.T) {
	var w table.Worker
	want := table.Goodbye{Start: 7, At: 100}
	w.SetGoodbye(want)
	w.SetCapacity(`{"cpus":4}`)
	if got := w.Goodbye(); got != want {
		t.Errorf("%s has %+v", w.Capacity, got)
	}
	w.SetGoodbye(table.Goodbye{})
	w.SetCapacity(`{"cpus":4,"firebreak":{"goodbye":{"start":1}}}`) // only the node says goodbye
	if w.Capacity != `{"cpus":4}` {
		t.Errorf("the capacity is %s", w.Capacity)
	}
}
