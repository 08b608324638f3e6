package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/host/varint"
)

// AppendIncarnation appends node (length and bytes), boot and bits (8 bytes each).
func AppendIncarnation(b []byte, w Incarnation) []byte {
	b = varint.AppendString(b, string(w.Node))
	b = binary.BigEndian.AppendUint64(b, w.Boot)
	return binary.BigEndian.AppendUint64(b, w.Bits)
}

// ReadIncarnation reads what AppendIncarnation wrote and returns the rest.
func ReadIncarnation(b []byte) (Incarnation, []byte, error) {
	node, b, err := readBytes(b, maxNode)
	if err != nil || len(b) < 16 {
		return Incarnation{}, nil, fmt.Errorf("writer: %w", errTruncated)
	}
	return Incarnation{Node(node), binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}, b[16:], nil
}

// Flags in a record's byte of kind.
const (
	flagDeleted = 0x80
	flagStub    = 0x40
)

// AppendChangeset appends the incarnation, twice the sequence (plus one if Prev is set, which
// then follows as boot, bits and sequence), the wall time, and the records.
func AppendChangeset(b []byte, c Changeset) []byte {
	b = AppendIncarnation(b, c.Incarnation)
	if c.Prev == (Position{}) {
		b = binary.AppendUvarint(b, uint64(c.Sequence)<<1)
	} else {
		b = binary.AppendUvarint(b, uint64(c.Sequence)<<1|1)
		b = binary.BigEndian.AppendUint64(b, c.Prev.Incarnation.Boot)
		b = binary.BigEndian.AppendUint64(b, c.Prev.Incarnation.Bits)
		b = binary.AppendUvarint(b, uint64(c.Prev.Sequence))
	}
	return AppendRecords(binary.AppendVarint(b, c.Wall), c.Records)
}

// AppendRecords appends the number of records, and each record: table (8
// bytes), a byte of kind with 0x80 for a tombstone and 0x40 for a stub, then
// key, order and cells with their lengths. In place of the cells a stub has its
// hash (16 bytes) and its reason.
func AppendRecords(b []byte, records []Record) []byte {
	b = binary.AppendUvarint(b, uint64(len(records)))
	for _, r := range records {
		b = binary.BigEndian.AppendUint64(b, uint64(r.Table))
		kind := byte(r.Kind)
		if r.Deleted {
			kind |= flagDeleted
		}
		cells := r.Cells
		if r.Stub != nil {
			kind |= flagStub
			cells = append(r.Stub.Hash[:], r.Stub.Reason...)
		}
		b = append(b, kind)
		b = varint.AppendString(b, string(r.Key))
		b = varint.AppendString(b, r.Order)
		b = append(binary.AppendUvarint(b, uint64(len(cells))), cells...)
	}
	return b
}

// ErrRoom refuses a message that would take more memory than its reader allows.
var ErrRoom = errors.New("decoding the message would exceed the memory limit")

// The memory that a decoded record takes beside its strings, and the size of the shortest
// encoded one. A changeset counts several times, because the slice that it is in grows.
const (
	recordMemory, recordBytes = 88, 12
	stubMemory                = 32
	changesetMemory           = 5 * 112
)

// takeRoom subtracts n bytes from room, or returns ErrRoom if it has fewer.
func takeRoom(room *int, n int) error {
	if n > *room {
		return ErrRoom
	}
	*room -= n
	return nil
}

// ReadChangeset reads what AppendChangeset wrote and returns the rest. It subtracts from room
// the memory that it allocates, and returns ErrRoom instead of using more: small records take
// several times their encoded size. The caller still has to call Check.
func ReadChangeset(b []byte, room *int) (c Changeset, rest []byte, err error) {
	fail := func(err error) (Changeset, []byte, error) { return Changeset{}, nil, fmt.Errorf("changeset: %w", err) }
	if err := takeRoom(room, changesetMemory); err != nil {
		return fail(err)
	}
	if c.Incarnation, b, err = ReadIncarnation(b); err != nil {
		return fail(err)
	}
	version, b, err := readUvarint(b)
	if err != nil {
		return fail(err)
	}
	if c.Sequence = Sequence(version >> 1); version&1 == 1 {
		if len(b) < 16 {
			return fail(errTruncated)
		}
		c.Prev.Incarnation = Incarnation{c.Incarnation.Node, binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
		var before uint64
		if before, b, err = readUvarint(b[16:]); err != nil {
			return fail(err)
		}
		c.Prev.Sequence = Sequence(before)
		if c.Prev == (Position{Incarnation: Incarnation{Node: c.Incarnation.Node}}) {
			return fail(errors.New("malformed replication message: it refers to a previous write, but the position of that write is zero"))
		}
	}
	zigzag, b, err := readUvarint(b)
	if err != nil {
		return fail(err)
	}
	c.Wall = int64(zigzag>>1) ^ -int64(zigzag&1)
	if c.Records, b, err = ReadRecords(b, room); err != nil {
		return fail(err)
	}
	return c, b, nil
}

// ReadRecords reads what AppendRecords wrote, as ReadChangeset does.
func ReadRecords(b []byte, room *int) ([]Record, []byte, error) {
	n, b, err := readUvarint(b)
	if err != nil || n > MaxRecords || n > uint64(len(b)/recordBytes) {
		return nil, nil, errors.New("invalid record count")
	}
	if err := takeRoom(room, int(n)*recordMemory); err != nil {
		return nil, nil, err
	}
	if n == 0 {
		return nil, b, nil
	}
	records := make([]Record, n)
	for i := range records {
		if b, err = records[i].read(b, room); err != nil {
			return nil, nil, err
		}
	}
	return records, b, nil
}

func (r *Record) read(b []byte, room *int) (rest []byte, err error) {
	if len(b) < 9 {
		return nil, errTruncated
	}
	r.Table, r.Kind = TableID(binary.BigEndian.Uint64(b)), Kind(b[8]&^(flagDeleted|flagStub))
	r.Deleted = b[8]&flagDeleted != 0
	stub := b[8]&flagStub != 0
	b = b[9:]
	var key, order, cells []byte
	for _, part := range []*[]byte{&key, &order, &cells} {
		if *part, b, err = readBytes(b, MaxRow); err != nil {
			return nil, err
		}
	}
	if err := takeRoom(room, len(key)+len(order)+len(cells)+stubMemory); err != nil {
		return nil, err
	}
	r.Key, r.Order = Key(key), string(order)
	switch {
	case stub && len(cells) < len(Hash{}):
		return nil, fmt.Errorf("stub: %w", errTruncated)
	case stub:
		r.Stub = &Stub{Hash: Hash(cells[:len(Hash{})]), Reason: string(cells[len(Hash{}):])}
	case len(cells) > 0:
		r.Cells = bytes.Clone(cells)
	}
	return b, nil
}

// readBytes returns bytes that share the memory of b.
func readBytes(b []byte, limit uint64) ([]byte, []byte, error) {
	n, b, err := readUvarint(b)
	if err != nil {
		return nil, nil, err
	}
	if n > limit {
		return nil, nil, fmt.Errorf("%d bytes are over the limit of %d", n, limit)
	}
	if n > uint64(len(b)) {
		return nil, nil, errTruncated
	}
	return b[:n:n], b[n:], nil
}
