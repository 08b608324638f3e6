//go:build alone

package guide

import "testing"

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
      if [ -z "$dev" ]; then firebreak dev > /dev/null; fi
      command firebreak "$@"
      if [ "$3" = bad-deploy ]; then headline='Requests fail: checkout'; fi
      ;;
    status) await_headline ;;
    "dev compare"*) interrupt; command firebreak "$@" --duration 4s ;;
    *--trace-until*) interrupt; command firebreak "$@" ;;
    dev*)
      interrupt
      : > dev.log
      command firebreak "$@" >> dev.log 2>&1 &
      dev=$!
      until grep -q 'press Ctrl-C' dev.log; do kill -0 "$dev" || { cat dev.log; exit 1; }; sleep 0.2; done
      until command firebreak where web &> /dev/null; do kill -0 "$dev"; sleep 0.2; done
      sed '/press Ctrl-C/q' dev.log
      ;;
    watch*) command firebreak "$@" --for 1s ;;
    *) command firebreak "$@" ;;
  esac
}
# A warning takes a moment to appear, and a busy machine may cause one that passes.
headline='Nothing needs attention'
await_headline() {
  for _ in {1..60}; do
    command firebreak status > status.txt || true
    if grep -q "^$headline" status.txt; then break; fi
    sleep 1
  done
  cat status.txt
}
port_in() { sed -n "s,.*at the edge in $1: .*localhost:\([0-9]*\)/,\1,p" dev.log; }
`

// It runs alone, because dev checks how late its edges are.
func TestGuidesForTheDemoWorkAsPasted(t *testing.T) {
	needPrograms(t, "bash", "curl", "grep", "sed")
	dir := workplace(t)
	cmd := shell(t, "bash", "-euo", "pipefail", "-c", terminals+script(t, demoPages))
	cmd.Dir, cmd.Env = dir, append(patient(t, dir), "XDG_STATE_HOME="+dir, "FIREBREAK_DEV=")
	run(t, cmd, demoPages)
}
