package run_test

import (
	"strings"
	"testing"
)

func TestTheRoleWorkerSaysWhatToRunInstead(t *testing.T) {
	h := newHost(t)
	file := h.write("worker.toml", "socket = '"+h.dir+"/no.sock'\n[docker]\nhost = 'docker.sock'\n")
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"--join --docker --dir " + h.dir, 2, "'firebreak join --docker --dir " + h.dir + "'"},
		{"--join --role worker --dir " + h.dir, 78, "needs no token"},
		{"--role worker -c " + file, 78, "want unix:///PATH"},
	} {
		code, log := play(t.Context(), strings.Fields(c.args)...)
		if code != c.code || !strings.Contains(log.String(), c.want) {
			t.Errorf("%s: exit code %d, want %d and %q in:\n%s", c.args, code, c.code, c.want, log)
		}
	}
}
