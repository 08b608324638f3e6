package docker

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker"
)

func TestARandomPortOutsideOfDockersPartIsReported(t *testing.T) {
	const thisBoot = "40000 43135\n"
	for name, c := range map[string]struct {
		file, binding, asked string
		age                  time.Duration // of the container when Docker started
		want                 bool
	}{
		"in the part":              {file: thisBoot, binding: "0.0.0.0 43135"},
		"below the part":           {file: thisBoot, binding: "0.0.0.0 32768", want: true},
		"above the part":           {file: thisBoot, binding: "0.0.0.0 43136", asked: "0", want: true},
		"a fixed port":             {file: thisBoot, binding: "0.0.0.0 8081", asked: "8081"},
		"live-restore":             {file: thisBoot, binding: "0.0.0.0 32768", age: time.Hour},
		"the start before join":    {file: "0 65535", binding: "0.0.0.0 32768"},
		"the script has not run":   {file: "\n", binding: "0.0.0.0 32768", want: true},
		"a damaged file":           {file: "x", binding: "0.0.0.0 32768", want: true},
		"a host without a package": {binding: "0.0.0.0 32768"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake(t)
				s := newSource(Config{}, &client{host: "unix:///docker.sock", transport: f})
				s.partFile = filepath.Join(t.TempDir(), "ports")
				if c.file != "" {
					must(t, os.WriteFile(s.partFile, []byte(c.file), 0o600))
					must(t, os.Chtimes(s.partFile, time.Time{}, time.Now().Add(c.age)))
				}
				f.start("a", withPorts("80/tcp "+c.binding), `HostConfig.PortBindings={"80/tcp": [{"HostPort": "`+c.asked+`"}]}`)
				reused := func(m worker.Machine) string { return fmt.Sprint(m.ReusedPort) }
				expect(t, worker.Source{List: s.list}, reused, fmt.Sprint(c.want))
			})
		})
	}
}
