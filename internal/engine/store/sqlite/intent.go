package sqlite

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// intents is a journal of the changesets that are being merged. A changeset that makes the process
// crash would do so again after the next start. So the changesets are written to a small file
// before they are merged, and removed after. If the file has changesets at a start, the process ended
// while it merged them. The file is mapped into memory: it survives the end of the process, but not a
// power failure.
//
// An entry is its length in one byte, its bytes, and their CRC-32. A length of zero ends the list.
type intents struct {
	page []byte
	buf  []byte
}

// intent is an entry of the journal: a changeset, or a single record.
type intent struct {
	at    record.Position
	alone record.Hash // set if a single record was being merged
}

// intentSize is the size of the file in bytes. If more changesets are merged at once, the journal
// has only the first.
const intentSize = 16 << 10

// openIntents opens the journal, and returns the entries that an earlier process has left in it.
func openIntents(path string) (*intents, []intent, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, nil, fmt.Errorf("open intent journal: %w", err)
	}
	defer f.Close()
	left := make([]byte, intentSize)
	n, _ := f.ReadAt(left, 0) // an unreadable journal counts as empty
	// This allocates the space. On a full disk it returns an error, while a write to the mapped
	// memory would end the process.
	if _, err := f.WriteAt(left, 0); err != nil {
		return nil, nil, fmt.Errorf("intent journal: %w", err)
	}
	page, err := unix.Mmap(int(f.Fd()), 0, intentSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, nil, fmt.Errorf("memory-map the intent journal (a crash recovery file): %w", err)
	}
	return &intents{page: page}, readIntents(left[:n]), nil
}

func (j *intents) close() error { return unix.Munmap(j.page) }

// add writes the changesets that are about to be merged.
func (j *intents) add(cs []record.Changeset) {
	b := j.buf[:0]
	for _, c := range cs {
		begin := len(b)
		if b = sealIntent(record.AppendPosition(append(b, 0), c.Position()), begin); len(b) >= intentSize {
			b = b[:begin]
			break
		}
	}
	j.write(b)
}

// addAlone writes a single record that is about to be merged.
func (j *intents) addAlone(h record.Hash) {
	j.write(sealIntent(append(append(j.buf[:0], 0), h[:]...), 0))
}

// sealIntent completes the entry that begins at an index of b: it sets the length and appends the
// checksum.
func sealIntent(b []byte, begin int) []byte {
	body := b[begin+1:]
	b[begin] = byte(len(body))
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(body))
}

func (j *intents) write(entries []byte) {
	j.buf = append(entries, 0)
	copy(j.page, j.buf)
}

// clear removes all entries after the merge.
func (j *intents) clear() { j.page[0] = 0 }

// readIntents decodes entries, up to the first incomplete one.
func readIntents(b []byte) (out []intent) {
	for len(b) > 0 && b[0] > 0 {
		n := int(b[0])
		if len(b) < 1+n+4 {
			return out
		}
		body, sum := b[1:1+n], binary.BigEndian.Uint32(b[1+n:])
		b = b[1+n+4:]
		in, err := readIntent(body)
		if sum != crc32.ChecksumIEEE(body) || err != nil {
			return out
		}
		out = append(out, in)
	}
	return out
}

func readIntent(b []byte) (in intent, err error) {
	if len(b) == len(in.alone) {
		copy(in.alone[:], b)
		return in, nil
	}
	at, rest, err := record.ReadPosition(b)
	if err == nil && (len(rest) > 0 || at.Sequence == 0) {
		err = errors.New("invalid entry in the intent journal (a crash recovery file)")
	}
	return intent{at: at}, err
}
