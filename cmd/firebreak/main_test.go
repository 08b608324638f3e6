package main

import (
	"runtime/debug"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/release"
)

func TestEveryBuildReportsTheReleaseNumber(t *testing.T) {
	module := func(version string) *debug.BuildInfo { return &debug.BuildInfo{Main: debug.Module{Version: version}} }
	checkout := func(modified string) *debug.BuildInfo {
		return &debug.BuildInfo{Settings: []debug.BuildSetting{
			{Key: "vcs.revision", Value: "5104e17a0123456789abcdef0123456789abcdef"},
			{Key: "vcs.time", Value: "2026-12-29T04:33:07Z"},
			{Key: "vcs.modified", Value: modified},
		}}
	}
	for _, c := range []struct {
		name, linked string
		info         *debug.BuildInfo
		metadata     string
	}{
		{"make", "20270101000000.0badcafe", checkout("false"), "+20270101000000.0badcafe"},
		{"go build", "", checkout("false"), "+20261229043307.5104e17a"},
		{"go build with modified files", "", checkout("true"), "+20261229043307.5104e17a.dirty"},
		{"go build without git", "", module("(devel)"), ""},
		{"go install without tags", "", module("v0.0.0-20261229043307-5104e17a0123"), "+20261229043307.5104e17a"},
		{"go install after a tag", "", module("v0.3.1-0.20261229043307-5104e17a0123"), "+20261229043307.5104e17a"},
		{"go install of a tag", "", module("v" + release.Number), ""},
		{"no build information", "", nil, ""},
	} {
		got := fullVersion(c.linked, c.info)
		if want := release.Number + c.metadata; got != want {
			t.Errorf("%s: %q, want %q", c.name, got, want)
		}
		if len(got) > 64 {
			t.Errorf("%s: peers truncate %q to 64 bytes", c.name, got)
		}
	}
}
