package nomad

import (
	"regexp"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker/source/internal/consulnomad"
)

// allocation is an instance of a job's group on this node.
type allocation struct {
	ID, Name, Namespace, TaskGroup string
	NodeID, NodeName               string
	DesiredStatus, ClientStatus    string
	ModifyIndex                    uint64
	DeploymentStatus               struct{ Canary bool }
	TaskStates                     map[string]taskState
	AllocatedResources             struct{ Shared struct{ Ports []port } }
	Job                            job
}

type port struct {
	Label, HostIP string
	Value         int // on the host
	To            int // in the allocation's network; zero or less means Value
}

type job struct {
	ID, Name, Region string
	Meta             map[string]string
	TaskGroups       []group
}

type taskState struct {
	State    string // "pending", "running" or "dead"
	Restarts int
}

type group struct {
	Name     string
	Meta     map[string]string
	Services []block
	Tasks    []task
}

type task struct {
	Name      string
	Meta      map[string]string
	Services  []block
	Lifecycle *struct{} // nil for a main task
	Config    struct{ Image any }
}

// block is a service block of a job. Its texts may have variables, such as ${NOMAD_ALLOC_INDEX}.
type block struct {
	Name, PortLabel, Provider string
	TaskName                  string // the task that serves it; may be empty in a group's block
	Meta, CanaryMeta          map[string]string
	Tags, CanaryTags          []string
	Weights                   *consulnomad.Weights
	Checks                    []checkBlock

	owner string // the task's name, or "group-NAME"
}

type checkBlock struct {
	Name     string
	Interval time.Duration
}

// service is the registration of a service block. Its variables are filled in.
type service struct {
	ID, ServiceName, Address string
	Datacenter               string
	Port                     int
	Tags                     []string
}

// result is the last result of a check.
type result struct {
	Service, Task, Check string
	Status               string // "pending", "success" or "failure"
	Output               string // of a failed HTTP check, the body of the response
	StatusCode           int    // of an HTTP check; 0 without a response
	Timestamp            int64  // Unix seconds
}

// ended reports whether all tasks of an allocation have exited, or Nomad has given it up.
func (a *allocation) ended() bool {
	return a.ClientStatus == "complete" || a.ClientStatus == "failed" || a.ClientStatus == "lost"
}

// shortID returns the id as `nomad status` shows it.
func (a *allocation) shortID() string { return a.ID[:min(len(a.ID), 8)] }

func (a *allocation) group() group {
	for _, g := range a.Job.TaskGroups {
		if g.Name == a.TaskGroup {
			return g
		}
	}
	return group{}
}

// blocks returns the service blocks of a group and its tasks that Nomad itself registers.
func (g group) blocks() []block {
	var all []block
	add := func(blocks []block, owner string) {
		for _, b := range blocks {
			if b.owner = owner; b.Provider == "nomad" {
				all = append(all, b)
			}
		}
	}
	add(g.Services, "group-"+g.Name)
	for _, t := range g.Tasks {
		add(t.Services, t.Name)
	}
	return all
}

// tasksOf returns the task that serves a block, or all main tasks if the job does not say which.
func (g group) tasksOf(b block) []task {
	var main []task
	for _, t := range g.Tasks {
		if t.Name == b.TaskName || t.Name == b.owner {
			return []task{t}
		}
		if t.Lifecycle == nil {
			main = append(main, t)
		}
	}
	return main
}

// key identifies a block in its group.
func (b block) key() string { return b.owner + "-" + b.Name + "-" + b.PortLabel }

// blockOf returns the block of a registration. Only the end of its id says which that is.
func blockOf(blocks []block, allocation string, s service) (_ block, ok bool) {
	key := strings.TrimPrefix(s.ID, "_nomad-task-"+allocation+"-")
	for _, b := range blocks {
		if b.key() == key {
			return b, true
		}
	}
	for _, b := range blocks {
		if fits(b.key(), key) {
			return b, true
		}
	}
	return block{}, false
}

var variable = regexp.MustCompile(`\$\{[^}]*\}`)

// fits reports whether some values of the variables in template make it text.
func fits(template, text string) bool {
	parts := variable.Split(template, -1)
	if len(parts) <= 1 {
		return template == text
	}
	text, ok := strings.CutPrefix(text, parts[0])
	for _, part := range parts[1 : len(parts)-1] {
		if ok {
			_, text, ok = strings.Cut(text, part)
		}
	}
	return ok && strings.HasSuffix(text, parts[len(parts)-1])
}
