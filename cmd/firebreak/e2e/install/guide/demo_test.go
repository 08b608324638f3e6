//go:build alone

package guide

import (
	"os/exec"
	"testing"
)

// terminals plays both: dev runs until the next one starts, or until it ends by
// itself; what follows changes until Ctrl-C is stopped after a second.
const terminals = `
dev=
interrupt() {
  if [ -n "$dev" ]; then kill -INT "$dev"; wait "$dev"; dev=; fi
}
trap interrupt EXIT
firebreak() {
  case "$*" in
    "dev ctl"*)
      if [ -z "$dev" ]; then firebreak dev; fi
      command firebreak "$@"
      ;;
    "dev compare"*) interrupt; command firebreak "$@" --duration 4s ;;
    *--trace-until*) interrupt; command firebreak "$@" ;;
    dev*)
      interrupt
      command firebreak "$@" > /dev/null &
      dev=$!
      until command firebreak where web &> /dev/null; do kill -0 "$dev"; sleep 0.2; done
      ;;
    watch*) command firebreak "$@" --for 1s ;;
    *) command firebreak "$@" ;;
  esac
}
workerd() {
  if [ -z "$dev" ]; then firebreak dev; fi
  command workerd "$@"
}
`

// It runs alone, because dev checks how late its edges are.
func TestGuidesForTheDemoWorkAsPasted(t *testing.T) {
	needPrograms(t, "bash")
	dir := workplace(t)
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", terminals+script(t, demoPages))
	cmd.Dir, cmd.Env = dir, append(patient(t, dir), "XDG_STATE_HOME="+dir, "FIREBREAK_DEV=")
	run(t, cmd, demoPages, "| bad-deploy region iad", "edge with a home  | 0 of 900", "the node is up to date")
}
