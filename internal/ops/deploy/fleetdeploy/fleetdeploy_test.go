package fleetdeploy_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/deploy/fleetdeploy"
)

// ssh gives its command to a shell, as sshd does. A host's name is its region, a number, and how it behaves.
const ssh = `#!/bin/sh
while [ "$1" != -- ]; do shift; done
case $2/$3 in *-down/* | *-lost/*--no-* | *-cut/*'ndjson --ready -- '*) echo "ssh: Connection timed out" >&2; exit 255 ;; esac
echo 'Welcome'
cd "$HOME" && HOST=$2 exec sh -c "$3"
`

const firebreak = `#!/bin/sh
shift 3
changed='"web"' outcome=good errors=0 code=0
case $HOST/$* in
*-refuses/*--check*) changed='' code=1 ;;
*--check*) changed='' ;;
*-stuck/*--rollback* | *-fails/*) changed='' code=1 ;;
*--rollback*) ;;
*-current/*) changed='' ;;
*-quiet/*) outcome=unknown errors=2 ;;
*-worse/*) changed='' outcome=worse code=1 ;;
*-half/*) changed='"api"' outcome=worse code=1 ;;
esac
case $* in *--check*) ;; *) echo "$HOST $*" >>"$HOME/log" ;; esac
printf '\033[2J%s in %s\n' "$TAG" "${PWD##*/}" >&2
echo '{"region":"'${HOST%%[0-9]*}'","worker":"'${HOST%%-*}'","changed":['$changed'],"verdicts":{"web":{"outcome":"'$outcome'","new":{"errors":'$errors'}}}}'
exit $code
`

// useFakes returns the home directory of all hosts.
func useFakes(t *testing.T) string {
	home := t.TempDir()
	for name, script := range map[string]string{"ssh": ssh, "firebreak": firebreak, "log": ""} {
		if err := os.WriteFile(filepath.Join(home, name), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("HOME", home)
	t.Setenv("PATH", home+":"+os.Getenv("PATH"))
	return home
}

func TestAFleetIsDeployedRegionByRegion(t *testing.T) {
	const first, trial, replace, back = "", " --no-migrate", " --no-migrate --no-trial", " --rollback"
	for _, c := range []struct {
		hosts    string
		rollback bool
		runs     []string // in their order
		states   string
		code     int
		says     string
	}{
		{
			hosts: "a1 b1 a2 b2", runs: []string{"a1" + first, "a2" + replace, "b1" + trial, "b2" + replace},
			states: "deployed deployed deployed deployed",
		},
		{
			hosts: "a1-down a2 b1-down b2-down c1 c2-lost c3", runs: []string{"a2" + first, "c1" + trial, "c3" + replace},
			states: "unreachable unreachable unreachable deployed deployed unreachable deployed", code: exit.Partial, says: "--hosts a1-down,b1-down,b2-down,c2-lost",
		},
		{
			hosts: "a1-current a2-quiet a3 a4", runs: []string{"a1-current" + first, "a2-quiet" + trial, "a3" + trial, "a4" + replace},
			states: "deployed deployed deployed deployed",
		},
		{
			hosts:  "a1 a2-current a3 b1-worse b2 c1-down",
			runs:   []string{"a1" + first, "a2-current" + replace, "a3" + replace, "b1-worse" + trial, "a3" + back, "a1" + back},
			states: "taken-back deployed taken-back failed untouched unreachable", code: exit.Failed, says: "worse at b1-worse, so every host",
		},
		{
			hosts: "a1-stuck b1-half", runs: []string{"a1-stuck" + first, "b1-half" + trial, "b1-half" + back + " -- api", "a1-stuck" + back},
			states: "failed taken-back", code: exit.Failed, says: "--rollback --hosts a1-stuck",
		},
		{
			hosts: "a1 a2-fails a3", runs: []string{"a1" + first, "a2-fails" + replace},
			states: "deployed failed untouched", code: exit.Failed, says: "the hosts before it keep the new release",
		},
		{hosts: "a1 b1", rollback: true, runs: []string{"a1" + back, "b1" + back}, states: "deployed deployed"},
		{hosts: "a1 b1-refuses", states: "untouched failed", code: exit.Failed, says: "nothing is deployed, because b1-refuses"},
		{hosts: "a1-cut a2", states: "unreachable untouched", code: exit.Failed, says: "a migration may still run"},
		{hosts: "a1 a1-alias", states: "untouched untouched", code: exit.Usage, says: "both the worker a/a1"},
		{hosts: "a1-down", states: "unreachable", code: exit.Unanswered, says: "ssh a1-down true"},
		{hosts: "-oProxyCommand=true", code: exit.Usage, says: "~/.ssh/config"},
		{code: exit.Usage, says: "empty"},
	} {
		t.Run(c.hosts, func(t *testing.T) {
			home := useFakes(t)
			req := fleetdeploy.Request{Hosts: strings.Fields(c.hosts), Flags: []string{"--ready"}, Services: []string{"web"}, Rollback: c.rollback}
			hosts, err := fleetdeploy.Run(t.Context(), req, t.Output())
			if exit.Code(err) != c.code || !strings.Contains(fmt.Sprint(err), c.says) {
				t.Errorf("exit code %d: %v\nwant %d: %s", exit.Code(err), err, c.code, c.says)
			}
			var states, runs []string
			for _, h := range hosts {
				states = append(states, string(h.State))
			}
			if got := strings.Join(states, " "); got != c.states {
				t.Errorf("states: %s\nwant: %s", got, c.states)
			}
			log, _ := os.ReadFile(filepath.Join(home, "log"))
			for line := range strings.Lines(string(log)) {
				runs = append(runs, strings.NewReplacer(" --ready", "", " -- web", "", "\n", "").Replace(line))
			}
			if diff := cmp.Diff(c.runs, runs); diff != "" {
				t.Errorf("runs (-want +got):\n%s", diff)
			}
		})
	}
}

func TestTextsStayTextsInBothDirections(t *testing.T) {
	const odd = `it's $(touch x); "y"`
	if err := os.Mkdir(filepath.Join(useFakes(t), odd), 0o755); err != nil {
		t.Fatal(err)
	}
	var progress strings.Builder
	_, err := fleetdeploy.Run(t.Context(), fleetdeploy.Request{Hosts: []string{"a1"}, Dir: "~/" + odd, Env: []string{"TAG=" + odd}, Check: true}, &progress)
	if want := `a1 | \x1b[2J` + odd + " in " + odd + "\n"; err != nil || progress.String() != want {
		t.Errorf("got %q, %v; want %q", progress.String(), err, want)
	}
}
