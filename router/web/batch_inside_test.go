package web

import (
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestABatchEndsOnceHoweverManyChangesItHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var marks []int // number of changes before each mark
		changes := 0
		b := eventBatch{sendEvent: func(name string, _ []byte) error {
			if name == "settled" {
				marks = append(marks, changes)
			} else {
				changes++
			}
			return nil
		}}
		defer b.close()
		send := func(n int) {
			for range n {
				if err := b.send("machine", nil); err != nil {
					t.Fatal(err)
				}
				time.Sleep(50 * time.Millisecond)
			}
		}
		send(10)
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(marks) != 1 || marks[0] != 10 {
			t.Errorf("after ten changes: marks %v", marks)
		}
		send(30) // takes longer than a second: a mark is sent in between
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(marks) != 3 || marks[2] != 40 {
			t.Errorf("after a second and a half of changes: marks %v", marks)
		}
	})
}

func TestEveryEventOfAWatchIsDescribed(t *testing.T) {
	described := map[string]bool{ // these are not sent over HTTP
		"bookmark": true, "held": true, "region_list": true, "route_decisions": true, "route_query": true,
		"trial": true, "release": true, "other_routers": true, "bundle": true,
	}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[watched]()) {
		described[f.Tag.Get("json")] = true
	}
	events := (&routerv1.WatchResponse{}).ProtoReflect().Descriptor().Oneofs().ByName("event").Fields()
	for i := range events.Len() {
		if name := string(events.Get(i).Name()); !described[name] {
			t.Errorf("event %s is not in the API's description", name)
		}
	}
}
