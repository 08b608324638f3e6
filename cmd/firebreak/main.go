// Command firebreak runs every role of a fleet, runs a whole fleet for
// development, and has the commands for operators.
//
// The folder internal has the flags, help and output of the commands. Their procedures are in the
// module's internal/ops and internal/dev. A new command for operators belongs in cli.
//
//	run            `firebreak run`: runs one role from its configuration file
//	cli            the operator's commands, such as init, join, status, where and sql
//	checkpointcmd  `firebreak checkpoint`: lists, verifies and restores checkpoints
//	configcmd      `firebreak config`: checks configuration files and prints examples
//	tlscmd         `firebreak tls`: a small certificate authority
//	devcmd         `firebreak dev`: a whole fleet on one machine
//	benchcmd       `firebreak bench`: sends load to a running fleet
//	cmdflag        flags that commands share: positive durations, required flags, completions
//	jsonhelp       the section "JSON output" of a command's help
//	e2e            end-to-end tests of the program; this folder is beside internal
package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/benchcmd"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/checkpointcmd"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/devcmd"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/run"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	_ "github.com/firebreak-dev/firebreak/internal/host/goruntime/memory/startup" // a faster start
)

// commit is the source of this binary as TIME.HASH, followed by ".dirty" if files were modified.
// The Makefile sets it through the linker, because go build may be told not to record the commit.
var commit string

// fullVersion returns the release number, with the commit as build metadata if it is known:
// 0.4.0+20261229043307.d34007bb. The commit's time comes first, so that package managers
// treat a later commit as an upgrade.
func fullVersion(linked string, info *debug.BuildInfo) string {
	if commit := cmp.Or(linked, recordedCommit(info)); commit != "" {
		return release.Number + "+" + commit
	}
	return release.Number
}

// pseudoVersion matches the time and hash in the version that Go gives to a commit without a tag.
var pseudoVersion = regexp.MustCompile(`[-.](\d{14})-([0-9a-f]{8})[0-9a-f]{4}$`)

// recordedCommit returns the commit that the go command recorded, in the format of [commit].
// It returns "" if there is none.
func recordedCommit(info *debug.BuildInfo) string {
	if info == nil {
		return ""
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	if at, err := time.Parse(time.RFC3339, settings["vcs.time"]); err == nil { // go build in a checkout
		commit := fmt.Sprintf("%s.%.8s", at.UTC().Format("20060102150405"), settings["vcs.revision"])
		if settings["vcs.modified"] == "true" {
			commit += ".dirty"
		}
		return commit
	}
	if m := pseudoVersion.FindStringSubmatch(info.Main.Version); m != nil { // go install of a module version
		return m[1] + "." + m[2]
	}
	return ""
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal kills the process immediately
	info, _ := debug.ReadBuildInfo()
	version := fullVersion(commit, info)
	os.Exit(cli.Main(ctx, cli.Config{
		Args: os.Args[1:], In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Version: version,
		Extra: []*cobra.Command{run.Command(version), devcmd.Command(version), benchcmd.Command(), checkpointcmd.Command()},
	}))
}
