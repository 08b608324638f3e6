package watchbundle

import "unicode/utf8"

// A tag is the number of a field, shifted left by three bits, plus one of these wire types.
const (
	varintType = 0
	bytesType  = 2
)

// entryTag is the tag of WatchBundle.messages.
const entryTag = 1<<3 | bytesType

// fields reads a message that is encoded as package proto encodes it: the shortest form of each number,
// and no field that has its zero value. Any other input sets unusual and ends the reading.
type fields[T string | []byte] struct {
	all     T
	at      int // an index, because each store of a pointer costs time during a garbage collection
	unusual bool
}

func (f *fields[T]) more() bool { return f.at < len(f.all) }

func (f *fields[T]) giveUp() {
	f.at = len(f.all)
	f.unusual = true
}

// varint reads a number, which may be zero.
func (f *fields[T]) varint() uint64 {
	if at := f.at; at < len(f.all) && f.all[at] < 0x80 { // as most are
		f.at++
		return uint64(f.all[at])
	}
	return f.longVarint()
}

func (f *fields[T]) longVarint() uint64 {
	rest := f.all[f.at:]
	var n uint64
	for i := 0; i < len(rest); i++ {
		b := rest[i]
		if i > 0 && b == 0 || i == 9 && b > 1 {
			break
		}
		n |= uint64(b&0x7f) << (7 * i)
		if b < 0x80 {
			f.at += i + 1
			return n
		}
	}
	f.giveUp()
	return 0
}

// number reads a number from 1 to most.
func (f *fields[T]) number(most uint64) uint64 {
	n := f.varint()
	if n == 0 || n > most {
		f.giveUp()
	}
	return n
}

func (f *fields[T]) flag() bool { return f.number(1) == 1 }

// bytes reads a value with a length, which may be zero. The result shares the input's memory.
func (f *fields[T]) bytes() T {
	size := f.varint()
	if size > uint64(len(f.all)-f.at) {
		f.giveUp()
		size = 0
	}
	start := f.at
	f.at += int(size)
	return f.all[start:f.at]
}

// tagAfter reads a tag, which must be above last.
func (f *fields[T]) tagAfter(last uint64) uint64 {
	tag := f.varint()
	if tag <= last {
		f.giveUp()
	}
	return tag
}

// text reads a string that is not empty.
func text(f *fields[string]) string {
	s := f.bytes()
	if s == "" || !utf8.ValidString(s) {
		f.giveUp()
	}
	return s
}
