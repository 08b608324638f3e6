package catalog

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestAnAppThatNobodyAsksForIsDropped(t *testing.T) {
	w, begin := newWanted(), time.Now()
	hasMachines := func(app string) bool { return app != "empty" }
	w.watch("watched")
	release, _ := w.hold("held", begin, hasMachines)
	for _, app := range []string{"asked", "again", "empty", "watched"} {
		_ = w.ask(app, begin, hasMachines)
	}
	w.takeChanged()
	went := func(after time.Duration, want ...string) {
		t.Helper()
		w.expire(begin.Add(after), hasMachines)
		if _, got := w.takeChanged(); !slices.Equal(got, want) {
			t.Errorf("after %v: %q went, want %q", after, got, want)
		}
	}
	went(keepEmptyFor - 1)
	went(keepEmptyFor, "empty")
	_ = w.ask("again", begin.Add(keepEmptyFor), hasMachines)
	went(keepFor, "asked")
	release()
	release()
	went(100*keepFor, "again", "held")
}

func TestInventedNamesKeepNoRealAppOut(t *testing.T) {
	w, now := newWanted(), time.Now()
	hasMachines := func(app string) bool { return app == "web" }
	err := w.ask("web", now, hasMachines)
	for i := 0; err == nil; i++ {
		err = w.ask(fmt.Sprint("invented-", i), now, hasMachines)
	}
	if !errors.Is(err, ErrTooManyApps) || len(w.apps) != maxAsked || w.ask("web", now, hasMachines) != nil {
		t.Fatalf("%d apps: %v", len(w.apps), err)
	}
	if _, err := w.hold("held", now, hasMachines); err != nil {
		t.Error(err)
	}
	err = w.ask("api", now.Add(evictEvery), hasMachines)
	if came, went := w.takeChanged(); err != nil || !slices.Equal(came, []string{"api", "held", "web"}) || went != nil {
		t.Errorf("%d came, %d went: %v", len(came), len(went), err)
	}
}

func TestAFollowerThatFallsBehindIsToldThatAllChanged(t *testing.T) {
	var l changeLog
	l.add(slices.Values([]string{"a", "b"}))
	apps, all, cursor := l.since(0)
	if !slices.Equal(apps, []string{"a", "b"}) || all {
		t.Errorf("%q, %v", apps, all)
	}
	l.add(slices.Values(make([]string, len(l.names))))
	if apps, all, _ := l.since(cursor); len(apps) != len(l.names) || all {
		t.Errorf("as many as fit: %d, %v", len(apps), all)
	}
	if _, all, _ := l.since(cursor - 1); !all {
		t.Error("one more than fit is lost")
	}
}
