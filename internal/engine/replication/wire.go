package replication

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
)

// Sizes of frames, equal to those of the mesh.
const (
	MaxFrame    = 2 << 20
	maxUnpacked = MaxFrame // bytes of a packed frame's content
	maxMemory   = 16 << 20 // that a decoded frame takes
)

// PageSize is the usual size of a page of an answer, in bytes.
const PageSize = 256 << 10

// Frames begin with a byte that says what follows.
const (
	kindPush   byte = 1 // changesets
	kindDigest byte = 2 // 16 bytes, equal for nodes that have received the same
	kindPacked byte = 3 // another frame, compressed

	kindPage     byte = 4 // of an answer
	kindLastPage byte = 5
)

var errFrame = errors.New("malformed")

// NewPush encodes changesets as a frame for every peer.
func NewPush(cs ...record.Changeset) []byte {
	b := []byte{kindPush}
	for _, c := range cs {
		b = record.AppendChangeset(b, c)
	}
	return b
}

// NewDigest encodes the digest of what a node has received.
func NewDigest(d [16]byte) []byte { return append([]byte{kindDigest}, d[:]...) }

// Frame is what a peer sent: changesets, or a digest.
type Frame struct {
	Changesets []record.Changeset
	Digest     *[16]byte
}

// ReadFrame reads a frame, packed or not. ErrUnknown says that a later program
// wrote it.
func ReadFrame(b []byte, p *Packing) (f Frame, err error) {
	if len(b) == 0 || len(b) > MaxFrame {
		return f, fmt.Errorf("frame of %d bytes: %w", len(b), errFrame)
	}
	if b[0] == kindPacked {
		if b, err = p.unpack(b); err != nil {
			return f, err
		}
	}
	switch b[0] {
	case kindPush:
		f.Changesets, err = readChangesets(b[1:], new(int(maxMemory)))
		return f, err
	case kindDigest:
		if len(b) != 17 {
			return f, fmt.Errorf("digest of %d bytes: %w", len(b)-1, errFrame)
		}
		d := [16]byte(b[1:])
		return Frame{Digest: &d}, nil
	}
	return f, fmt.Errorf("frame of kind %d: %w", b[0], ErrUnknown)
}

// ErrUnknown says that a frame is of a kind that this program does not know.
var ErrUnknown = errors.New("unknown to this release")

// readChangesets reads changesets up to the end of b.
func readChangesets(b []byte, room *int) (out []record.Changeset, err error) {
	for len(b) > 0 {
		var c record.Changeset
		if c, b, err = record.ReadChangeset(b, room); err != nil {
			return nil, err
		}
		out = append(out, c)
	}
	return out, nil
}

// reader reads the parts of a question or a page. After an error it returns zero values.
type reader struct {
	varint.Reader
	room int
}

// count reads the number of elements that follow, of which each takes at least so many bytes.
func (r *reader) count(least int) int {
	n := r.Uvarint()
	if n > uint64(len(r.Rest)/least) {
		r.Fail(errFrame)
		return 0
	}
	return int(n)
}

func (r *reader) end() error {
	if r.Err == nil && len(r.Rest) > 0 {
		return fmt.Errorf("%d unexpected trailing bytes: %w", len(r.Rest), errFrame)
	}
	return r.Err
}

// readPart reads a part with its decoder from package record.
func readPart[T any](r *reader, decode func([]byte) (T, []byte, error)) (part T) {
	if r.Err == nil {
		part, r.Rest, r.Err = decode(r.Rest)
	}
	return part
}

func (r *reader) changesets() []record.Changeset {
	out, err := readChangesets(r.Bytes(r.Uvarint()), &r.room)
	r.Fail(err)
	return out
}

func (r *reader) sum() record.Fingerprint {
	return record.Fingerprint{Hi: r.Uint64(), Lo: r.Uint64()}
}

func appendBytes(b, part []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(part))), part...)
}

// AppendQuestion appends what a node asks a peer for.
func AppendQuestion(b []byte, q store.Question) []byte {
	b = varint.AppendString(b, string(q.Node))
	b = binary.AppendUvarint(b, uint64(len(q.Buckets)))
	for _, k := range q.Buckets {
		b = binary.AppendUvarint(b, uint64(k))
	}
	return record.AppendReceived(b, q.Have)
}

// ReadQuestion reads what AppendQuestion wrote.
func ReadQuestion(b []byte) (q store.Question, err error) {
	r := reader{Reader: varint.Reader{Rest: b}}
	q.Node = record.Node(r.String())
	for range r.count(1) {
		k := r.Uvarint()
		if k >= store.Buckets {
			r.Fail(errFrame)
			break
		}
		q.Buckets = append(q.Buckets, int(k))
	}
	q.Have = readPart(&r, record.ReadReceived)
	if err := r.end(); err != nil {
		return store.Question{}, fmt.Errorf("decode sync request: %w", err)
	}
	return q, nil
}

// AppendPage appends a page of an answer.
func AppendPage(b []byte, p store.Page) []byte {
	for _, cs := range [][]record.Changeset{p.Shared, p.Log} {
		var part []byte
		for _, c := range cs {
			part = record.AppendChangeset(part, c)
		}
		b = appendBytes(b, part)
	}
	b = binary.AppendUvarint(b, uint64(len(p.Kept)))
	for _, h := range p.Kept {
		b = append(b, h[:]...)
	}
	switch c := p.Covered; {
	case c == nil:
		b = append(b, 0)
	default:
		listed := byte(1)
		if c.Listed {
			listed = 2
		}
		b = record.AppendVector(record.AppendVector(append(b, listed), c.Shared), c.Horizon)
	}
	b = binary.AppendUvarint(b, uint64(len(p.Sets)))
	for _, s := range p.Sets {
		last := byte(0)
		if s.Last {
			last = 1
		}
		b = record.AppendRecords(append(record.AppendPosition(b, s.At), last), s.Records)
	}
	return b
}

// ReadPage reads what AppendPage wrote.
func ReadPage(b []byte) (p store.Page, err error) {
	r := reader{Reader: varint.Reader{Rest: b}, room: maxMemory}
	p.Shared, p.Log = r.changesets(), r.changesets()
	for range r.count(len(record.Hash{})) {
		p.Kept = append(p.Kept, record.Hash(r.Bytes(16)))
	}
	switch mark := r.Uvarint(); mark {
	case 0:
	case 1, 2:
		p.Covered = &store.Covered{Shared: readPart(&r, record.ReadVector), Horizon: readPart(&r, record.ReadVector), Listed: mark == 2}
	default:
		r.Fail(errFrame)
	}
	for range r.count(20) {
		s := store.Set{At: readPart(&r, record.ReadPosition)}
		last := r.Uvarint()
		s.Last = last == 1
		if r.Err != nil || last > 1 {
			r.Fail(errFrame)
			break
		}
		if s.Records, r.Rest, err = record.ReadRecords(r.Rest, &r.room); err != nil {
			r.Fail(err)
		}
		p.Sets = append(p.Sets, s)
	}
	if err := r.end(); err != nil {
		return store.Page{}, fmt.Errorf("decode sync page: %w", err)
	}
	return p, nil
}

// AppendSums appends hashes of what is there.
func AppendSums(b []byte, s store.Sums) []byte {
	b = binary.AppendUvarint(b, uint64(len(s.Nodes)))
	for _, n := range sortedNodes(s.Nodes) {
		b = s.Nodes[n].Sum.Append(record.AppendPosition(b, s.Nodes[n].At))
	}
	b = record.AppendVector(b, s.Shared)
	for _, f := range s.Rows {
		b = f.Append(b)
	}
	return b
}

// ReadSums reads what AppendSums wrote.
func ReadSums(b []byte) (s store.Sums, err error) {
	r := reader{Reader: varint.Reader{Rest: b}}
	s.Nodes = map[record.Node]store.NodeSum{}
	for range r.count(34) {
		at := readPart(&r, record.ReadPosition)
		s.Nodes[at.Incarnation.Node] = store.NodeSum{At: at, Sum: r.sum()}
	}
	s.Shared = readPart(&r, record.ReadVector)
	for i := range s.Rows {
		s.Rows[i] = r.sum()
	}
	if err := r.end(); err != nil {
		return store.Sums{}, fmt.Errorf("decode row checksums: %w", err)
	}
	return s, nil
}

// NewAnswer encodes a page as the answer to a question: kindPage or kindLastPage, and the
// page.
func NewAnswer(p store.Page, last bool) []byte {
	b := []byte{kindPage}
	if last {
		b[0] = kindLastPage
	}
	return AppendPage(b, p)
}

// ReadAnswer reads what NewAnswer wrote, packed or not.
func ReadAnswer(b []byte, p *Packing) (page store.Page, last bool, err error) {
	if len(b) > 0 && b[0] == kindPacked {
		if b, err = p.unpack(b); err != nil {
			return page, false, err
		}
	}
	if len(b) == 0 || b[0] != kindPage && b[0] != kindLastPage {
		return page, false, fmt.Errorf("sync response of %d bytes: %w", len(b), errFrame)
	}
	page, err = ReadPage(b[1:])
	return page, b[0] == kindLastPage, err
}
