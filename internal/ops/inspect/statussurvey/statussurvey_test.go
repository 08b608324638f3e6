package statussurvey

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

func TestErrHasTheExitCodeOfStatus(t *testing.T) {
	well := Process{Role: alarm.RoleRegion, Region: "iad", Name: "w1", Answers: true, Ready: true}
	stopped := Process{Role: alarm.RoleRegion, Region: "iad", Name: "w2", State: "stopped"}
	alarms := []alarm.Alarm{{Where: []string{"region iad"}}}
	for _, c := range []struct {
		survey Survey
		want   error
	}{
		{Survey{Processes: []Process{well}}, nil},
		{Survey{Processes: []Process{stopped}}, exit.With(exit.Unanswered, errors.New("no process answered"))},
		{Survey{denied: true}, exit.With(exit.Denied, errors.New("permission denied: check your certificate, or your access to the socket"))},
		{Survey{Processes: []Process{well, stopped}, Alarms: alarms}, attention("region iad")},
		{Survey{Processes: []Process{well}, Alarms: []alarm.Alarm{{Where: []string{"b", "a"}}, {Where: []string{"b"}}}}, attention("b and a")},
	} {
		if got := c.survey.Err(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%+v: got %#v, want %#v", c.survey, got, c.want)
		}
	}
}

func attention(place string) error {
	return exit.With(exit.Partial, errors.New("needs attention: "+place))
}

func TestOnlyUnknownRoutersAndEdgesAreAdded(t *testing.T) {
	s := Survey{Processes: []Process{{Role: alarm.RoleRouter, Name: "r1", Address: "a:1"}}}
	s.add(Survey{Processes: []Process{
		{Role: alarm.RoleRouter, Name: "r1"},
		{Role: alarm.RoleRouter, Name: "a:1", Address: "a:1"},
		{Role: alarm.RoleRouter, Name: "r2"},
		{Role: alarm.RoleRouter, Name: "r3", Unasked: true},
		{Role: alarm.RoleEdge, Name: "e1"},
		{Role: alarm.RoleRegion, Name: "w1"},
	}})
	var names []string
	for _, p := range s.Processes {
		names = append(names, p.Name)
	}
	if want := []string{"r1", "r2", "e1"}; !slices.Equal(names, want) {
		t.Errorf("got %q, want %q", names, want)
	}
}

func TestASilentProcessHasTheVersionThatItsPeersKnow(t *testing.T) {
	members := []Member{{Node: "w1", Version: "old"}, {Node: "w2", Version: "2"}}
	got := Survey{Processes: []Process{
		{Region: "iad", Name: "w1", Version: "1", Members: members}, {Region: "iad", Name: "w2"},
	}}.Programs()
	if len(got) != 2 || got[0].Version != "1" || got[1].Version != "2" {
		t.Errorf("got %+v", got)
	}
}
