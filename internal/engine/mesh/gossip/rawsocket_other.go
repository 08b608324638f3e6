//go:build !linux

package gossip

import (
	"net"

	"golang.org/x/net/ipv4"
)

// rawSocket reads and writes UDP packets through package net. On BSD systems, a write to a full
// buffer fails instead of waiting.
type rawSocket struct {
	udp     udpSocket
	batches *ipv4.PacketConn
}

func newRawSocket(udp udpSocket) (*rawSocket, error) {
	return &rawSocket{udp: udp, batches: ipv4.NewPacketConn(udp)}, nil
}

func (s *rawSocket) read(ms []ipv4.Message, flags int) (int, error) {
	return s.batches.ReadBatch(ms, flags)
}

func (s *rawSocket) write(b, oob []byte, to *net.UDPAddr) error {
	_, _, err := s.udp.WriteMsgUDP(b, oob, to)
	return err
}
