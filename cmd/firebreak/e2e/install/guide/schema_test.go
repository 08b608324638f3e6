//go:build alone

package guide

import "testing"

// healthyDev starts dev, and waits until its fleet has no alarm.
const healthyDev = `
firebreak dev --traffic off &> dev.log &
dev=$!
trap 'kill -INT $dev; wait' EXIT
until grep -q 'press Ctrl-C' dev.log && firebreak status; do kill -0 $dev; sleep 0.2; done`

// It runs alone, because a rollout stops at a region that is slow.
func TestSchemaGuideWorksAsPasted(t *testing.T) {
	needPrograms(t, "bash")
	dir := workplace(t)
	const status = "firebreak schema status"
	pages := []page{{name: "schema.md", before: healthyDev, means: []string{
		"--soak 10m", "--soak 1s",
		status, "until " + status + " &> /dev/null; do kill -0 $dev; sleep 0.2; done; " + status,
	}}}
	cmd := shell(t, "bash", "-euo", "pipefail", "-c", script(t, pages))
	cmd.Dir, cmd.Env = dir, append(patient(t, dir), "XDG_STATE_HOME="+dir, "FIREBREAK_DEV=")
	run(t, cmd, pages)
}
