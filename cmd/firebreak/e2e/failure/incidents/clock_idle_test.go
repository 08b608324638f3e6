//go:build idle

package incidents

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"os"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// restartWithWrongClock restarts a process with a clock that is ten minutes ahead. A time namespace cannot
// move the wall clock, and Go reads it without libc. So the process runs a changed copy of the program.
func restartWithWrongClock(p *process) func() {
	program, err := os.ReadFile(p.f.hub.Program)
	harness.Check(p.f.t, err)
	harness.Check(p.f.t, shiftClock(program, 10*time.Minute))
	p.stop()
	p.program = p.path("firebreak")
	harness.Check(p.f.t, os.WriteFile(p.program, program, 0o700))
	p.start()
	return func() {}
}

// shiftClock changes the constant that time.Now adds to the Unix time, in a program for amd64.
func shiftClock(program []byte, by time.Duration) error {
	const secondsFrom1885To1970 = 2682288000
	file, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return err
	}
	symbols, err := file.Symbols()
	if err != nil {
		return err
	}
	var code []byte
	text := file.Section(".text")
	for _, s := range symbols {
		if s.Name == "time.Now" {
			code = program[s.Value-text.Addr+text.Offset:][:s.Size]
		}
	}
	i := bytes.Index(code, binary.LittleEndian.AppendUint32(nil, secondsFrom1885To1970))
	if i < 0 {
		return errors.New("time.Now lacks its constant: adapt this test to the processor or the version of Go")
	}
	binary.LittleEndian.PutUint32(code[i:], secondsFrom1885To1970+uint32(by.Seconds()))
	return nil
}
