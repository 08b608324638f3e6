//go:build integration

package guide

import "testing"

// devForSQL starts dev, and pastes the psql line that it prints.
const devForSQL = `
firebreak dev --traffic 20/s &> dev.log &
dev=$!
trap 'kill -INT $dev; wait' EXIT
until line=$(grep -o 'psql .*' dev.log); do kill -0 $dev; sleep 0.2; done
until eval "$line" | grep '^ web '; do kill -0 $dev; sleep 0.2; done
`

// patientPsql repeats a query while a region that runs is slow.
const patientPsql = `
psql() {
  local printed code
  for _ in {1..30}; do
    printed=$(command psql "$@" 2>&1) && code=0 || code=$?
    grep -Eq 'stale|timeout' <<< "$printed" || break
    sleep 1
  done
  echo "$printed"
  return $code
}`

func TestSQLGuideWorksAsPasted(t *testing.T) {
	needPrograms(t, "bash", "psql")
	dir := workplace(t)
	pages := []page{{name: "sql.md", before: patientPsql, means: []string{
		"firebreak dev --traffic 20/s", devForSQL,
		"postgres://127.0.0.1:24817/merged", `$(grep -o 'postgres://[^ ]*' dev.log)`,
	}}}
	cmd := shell(t, "bash", "-euo", "pipefail", "-c", script(t, pages))
	cmd.Dir, cmd.Env = dir, append(patient(t, dir), "XDG_STATE_HOME="+dir, "FIREBREAK_DEV=", "LC_ALL=C")
	run(t, cmd, pages, "| fleet_machines ")
}
