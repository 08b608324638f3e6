package machineadmin

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Limits of the API for one list of machines.
const (
	maxMachines = 100_000
	maxBytes    = 64 << 20
	maxLine     = 1 << 20
)

// List holds the machines that a command writes.
type List struct {
	Machines []*regionpb.Machine
	printed  bool // 'machine list' has printed the file, so it may contain machines of several workers
}

// ForTakeover returns the machines without their previous workers, so that
// another worker can take them over.
func (l List) ForTakeover() []*regionpb.Machine {
	if l.printed {
		for _, m := range l.Machines {
			m.Worker = ""
		}
	}
	return l.Machines
}

// ReadFile reads NDJSON with one machine per line from a file, or from stdin for "-".
// If a line is invalid, the error names it.
func ReadFile(file string, stdin io.Reader) (List, error) {
	in, name := stdin, "standard input"
	if file != "-" {
		name = file
		f, err := os.Open(file)
		if err != nil {
			return List{}, exit.With(exit.Usage, err)
		}
		defer f.Close()
		in = f
	}
	machines, err := parseMachines(in)
	if err != nil {
		return List{}, exit.Usagef("nothing was sent: %s: %w", name, err)
	}
	return machines, nil
}

func parseMachines(in io.Reader) (out List, err error) {
	seen := map[string]int{}
	size := 0
	lines := bufio.NewScanner(textfile.Lines(in))
	lines.Buffer(make([]byte, 0, 64<<10), maxLine)
	n := 0
	for lines.Scan() && lines.Err() == nil { // after an error, Scan returns a part of a line
		n++
		line := bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte("\ufeff"))) // from files that were joined
		if len(line) == 0 {
			continue
		}
		m, printed, err := parseMachine(line)
		if err != nil {
			return out, fmt.Errorf("line %d: %w", n, err)
		}
		out.printed = out.printed || printed
		if m == nil {
			continue // the machine has ended
		}
		key := m.GetId()
		if printed {
			key += " " + m.GetWorker() // several workers may claim it
		}
		if first, ok := seen[key]; ok {
			return out, fmt.Errorf("line %d: machine %q already appears on line %d", n, m.GetId(), first)
		}
		seen[key] = n
		size += proto.Size(m)
		if len(out.Machines) >= maxMachines || size > maxBytes {
			return out, fmt.Errorf("line %d: over the limit of %d machines or %d bytes", n, maxMachines, maxBytes)
		}
		out.Machines = append(out.Machines, m)
	}
	if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) {
		return out, fmt.Errorf("line %d: longer than %d bytes", n+1, maxLine)
	} else if err != nil {
		return out, err
	}
	return out, nil
}

// parseMachine parses one line of machine publish or reconcile. It accepts only
// the keys of [Machine]. The default state is started. If 'machine list' has
// printed the line, it ignores what the node has derived, and returns nil for a
// machine that has ended.
func parseMachine(line []byte) (p *regionpb.Machine, printed bool, err error) {
	if err := jsonvalue.CheckLine(line); err != nil {
		return nil, false, err
	}
	var m Machine
	dec := json.NewDecoder(bytes.NewReader(line))
	dec.DisallowUnknownFields()
	var wrong *json.UnmarshalTypeError
	err = dec.Decode(&m)
	switch {
	case errors.As(err, &wrong) && strings.HasPrefix(wrong.Value, "number "):
		number := strings.TrimPrefix(wrong.Value, "number ")
		return nil, false, fmt.Errorf("%s: want an integer within range, not %s", wrong.Field, number)
	case errors.As(err, &wrong):
		return nil, false, fmt.Errorf("%s: want %s, not a %s", wrong.Field, expectedType(wrong.Type), wrong.Value)
	case err != nil:
		return nil, false, errors.New(strings.TrimPrefix(err.Error(), "json: "))
	case m.Derived != nil && m.Worker == "": // 'machine list' always prints the worker
		return nil, false, errors.New("epoch, moved_to and derived fields are set by the node: leave them out")
	case m.Derived != nil && m.State == "ended":
		return nil, true, nil
	}
	p, err = m.Proto()
	return p, m.Derived != nil, err
}

// expectedType names the JSON type of a field.
func expectedType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Slice:
		return "a list"
	case reflect.Pointer:
		return expectedType(t.Elem())
	case reflect.Struct:
		return "an object"
	case reflect.Bool:
		return "true or false"
	}
	return "a number"
}
