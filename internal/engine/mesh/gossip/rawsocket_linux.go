package gossip

import (
	"encoding/binary"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

// maxBatch limits the packets of one read. QUIC asks for this many.
const maxBatch = 8

// rawSocket reads and writes UDP packets with system calls that bypass Go's scheduler. That is
// correct because none of them blocks. The calls of package net wake the runtime's monitor thread,
// which then polls every 20 µs until the process is idle. That costs more than the calls themselves.
//
// Only one goroutine may read. Any number may write.
type rawSocket struct {
	conn  syscall.RawConn
	zones sync.Map // maps the name of an interface to its index, and the index to the name

	// Owned by the reader.
	headers [maxBatch]batchHeader
	buffers [maxBatch]unix.Iovec
	senders [maxBatch]socketAddress
}

func newRawSocket(udp udpSocket) (*rawSocket, error) {
	conn, err := udp.SyscallConn()
	return &rawSocket{conn: conn}, err
}

// batchHeader is struct mmsghdr of recvmmsg(2).
type batchHeader struct {
	message unix.Msghdr
	length  uint32
}

// socketAddress is struct sockaddr_in6 of ipv6(7). It also holds the shorter sockaddr_in.
type socketAddress struct {
	family uint16
	port   [2]byte // big endian
	ip4    [4]byte // the flow label in IPv6
	ip6    [16]byte
	zone   uint32
}

// read waits for a packet, and then reads all waiting ones that fit. Each message has one buffer.
func (s *rawSocket) read(ms []ipv4.Message, flags int) (int, error) {
	ms = ms[:min(len(ms), maxBatch)]
	for i, m := range ms {
		s.buffers[i] = newBuffer(m.Buffers[0])
		s.headers[i].message = newHeader(&s.senders[i], &s.buffers[i], m.OOB)
	}
	var n uintptr
	var errno syscall.Errno
	err := s.conn.Read(func(fd uintptr) bool {
		n, _, errno = unix.RawSyscall6(unix.SYS_RECVMMSG, fd, uintptr(unsafe.Pointer(&s.headers)), uintptr(len(ms)), uintptr(flags|unix.MSG_DONTWAIT), 0, 0)
		return errno != unix.EAGAIN
	})
	if err != nil {
		return 0, err
	}
	if errno != 0 {
		return 0, &net.OpError{Op: "read", Net: "udp", Err: os.NewSyscallError("recvmmsg", errno)}
	}
	for i, h := range s.headers[:n] {
		ms[i].N = int(h.length)
		ms[i].NN = int(h.message.Controllen)
		ms[i].Flags = int(h.message.Flags)
		ms[i].Addr = s.decode(&s.senders[i])
	}
	return int(n), nil
}

// write sends a packet with its control messages. It returns EAGAIN if the send buffer is full.
func (s *rawSocket) write(b, oob []byte, to *net.UDPAddr) error {
	var errno syscall.Errno
	err := s.conn.Control(func(fd uintptr) {
		address := s.encode(to)
		buffer := newBuffer(b)
		header := newHeader(&address, &buffer, oob)
		_, _, errno = unix.RawSyscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&header)), unix.MSG_DONTWAIT)
	})
	if errno != 0 {
		s.zones.Delete(to.Zone) // the interface may have a new index
		return os.NewSyscallError("sendmsg", errno)
	}
	return err
}

func newBuffer(b []byte) unix.Iovec {
	buffer := unix.Iovec{Base: unsafe.SliceData(b)}
	buffer.SetLen(len(b))
	return buffer
}

func newHeader(address *socketAddress, buffer *unix.Iovec, oob []byte) unix.Msghdr {
	header := unix.Msghdr{
		Name: (*byte)(unsafe.Pointer(address)), Namelen: uint32(unsafe.Sizeof(*address)),
		Iov: buffer, Iovlen: 1, Control: unsafe.SliceData(oob),
	}
	header.SetControllen(len(oob))
	return header
}

// encode converts an address for the kernel. Linux accepts an IPv4 address on a socket for both families.
func (s *rawSocket) encode(to *net.UDPAddr) (a socketAddress) {
	binary.BigEndian.PutUint16(a.port[:], uint16(to.Port))
	if ip := to.IP.To4(); ip != nil {
		a.family = unix.AF_INET
		copy(a.ip4[:], ip)
		return a
	}
	a.family = unix.AF_INET6
	copy(a.ip6[:], to.IP)
	a.zone = s.zoneIndex(to.Zone)
	return a
}

func (s *rawSocket) decode(a *socketAddress) *net.UDPAddr {
	port := int(binary.BigEndian.Uint16(a.port[:]))
	if a.family == unix.AF_INET {
		return &net.UDPAddr{IP: slices.Clone(a.ip4[:]), Port: port}
	}
	return &net.UDPAddr{IP: slices.Clone(a.ip6[:]), Port: port, Zone: s.zoneName(a.zone)}
}

// zoneIndex returns the interface of a link-local address, given by name or number; zero if there is none.
func (s *rawSocket) zoneIndex(name string) uint32 {
	if name == "" {
		return 0
	}
	if index, ok := s.zones.Load(name); ok {
		return index.(uint32)
	}
	index, _ := strconv.Atoi(name)
	if i, err := net.InterfaceByName(name); err == nil {
		index = i.Index
	}
	if index != 0 {
		s.zones.Store(name, uint32(index))
	}
	return uint32(index)
}

// zoneName is the inverse of zoneIndex.
func (s *rawSocket) zoneName(index uint32) string {
	if index == 0 {
		return ""
	}
	if name, ok := s.zones.Load(index); ok {
		return name.(string)
	}
	name := strconv.Itoa(int(index))
	if i, err := net.InterfaceByIndex(int(index)); err == nil {
		name = i.Name
	}
	s.zones.Store(index, name)
	return name
}
