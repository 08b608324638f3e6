// Package hashitest runs real agents of Consul and Nomad for a test.
//
// The agents do not check for updates, and Nomad does not probe for a cloud. They start only in a
// network namespace without a default route. Nomad's tasks outlive their agent, so the test also
// needs a process namespace.
package hashitest

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
)

// Object is a JSON object.
type Object = map[string]any

// Config describes an agent.
type Config struct {
	Program  string     // path of consul or nomad
	Dir      string     // gets NAME.json, NAME.log and the data directory NAME
	Name     string     // of the agent's node
	Port     func() int // returns a free port
	Settings Object     // for the agent's configuration; objects are merged with the defaults
}

// Agent is one agent. Its methods fail the test on an error. It is not safe for concurrent use.
type Agent struct {
	Address string // of its HTTP API, HOST:PORT
	Token   string // sent with each request
	Data    string // its data directory

	t         testing.TB
	command   []string
	ready     string // a path that gives 200 once the agent has started
	readyText string // and this text
	rpc       string // Nomad: the address for clients
	process   exectest.Process
}

var defaultRoute = regexp.MustCompile(`(?m)^\S+\t00000000\t`)

// newAgent writes the configuration, and returns its path. It does not start the agent.
func newAgent(t testing.TB, cfg Config, port int, settings Object) (_ *Agent, file string) {
	t.Helper()
	if routes, err := os.ReadFile("/proc/net/route"); err != nil || defaultRoute.Match(routes) {
		t.Fatal("Consul and Nomad may only run in a network namespace of the test's own")
	}
	base := filepath.Join(cfg.Dir, cfg.Name)
	a := &Agent{Address: fmt.Sprint("127.0.0.1:", port), Data: base, t: t}
	a.process.Log = base + ".log"
	settings = merge(settings, Object{"data_dir": base, "bind_addr": "127.0.0.1", "disable_update_check": true})
	text, err := json.Marshal(merge(settings, cfg.Settings))
	a.must(err)
	a.must(os.WriteFile(base+".json", text, 0o600))
	t.Cleanup(a.process.Kill)
	return a, base + ".json"
}

func merge(base, over Object) Object {
	merged := Object{}
	maps.Copy(merged, base)
	for key, value := range over {
		if inner, ok := value.(Object); ok {
			old, _ := base[key].(Object)
			value = merge(old, inner)
		}
		merged[key] = value
	}
	return merged
}

func (a *Agent) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

// Start starts the agent, also after Stop, and waits until it answers.
func (a *Agent) Start() {
	a.t.Helper()
	// Both programs log to standard output, and Process keeps only standard error.
	a.must(a.process.Start(exec.Command("sh", append([]string{"-c", `exec "$@" >&2`, "sh"}, a.command...)...)))
	a.Await(a.ready, a.readyText)
}

// Stop ends the agent as a service manager does.
func (a *Agent) Stop() {
	a.t.Helper()
	a.must(a.process.Signal(syscall.SIGTERM))
	a.process.Wait(time.Minute)
}

// Await waits until the answer at path has the status 200, and contains text.
func (a *Agent) Await(path, text string) {
	a.t.Helper()
	exectest.Poll{Within: time.Minute, Every: 50 * time.Millisecond}.Until(a.t, path+" "+text, func() error {
		answer, err := a.try(http.MethodGet, path, "")
		if err == nil && !strings.Contains(answer, text) {
			err = fmt.Errorf("the answer is %.500s", answer)
		}
		return err
	})
}

// Do sends a request that must succeed, and returns the answer.
func (a *Agent) Do(method, path, body string) string {
	a.t.Helper()
	answer, err := a.try(method, path, body)
	a.must(err)
	return answer
}

// Field is Do, but returns one text field of the answer.
func (a *Agent) Field(name, method, path, body string) string {
	a.t.Helper()
	var fields Object
	a.must(json.Unmarshal([]byte(a.Do(method, path, body)), &fields))
	return fmt.Sprint(fields[name])
}

var client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}

func (a *Agent) try(method, path, body string) (string, error) {
	request, err := http.NewRequest(method, "http://"+a.Address+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	if a.Token != "" {
		request.Header.Set("Authorization", "Bearer "+a.Token)
	}
	response, err := client.Do(request)
	if err != nil {
		return "", fmt.Errorf("%w; the log ends with:%s", err, a.process.Tail())
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: status %d: %s", method, path, response.StatusCode, answer)
	}
	return string(answer), err
}
