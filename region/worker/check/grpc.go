package check

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/printable"
)

const (
	errNotGRPC failure = "the answer is not gRPC"

	prefixSize = 5        // of a gRPC message: a flag for compression, and the length
	maxFrame   = 16 << 10 // the defaults of HTTP/2
	tableSize  = 4 << 10
)

// askGRPC speaks HTTP/2 itself. A new client of grpc-go for each check costs twice as much.
func askGRPC(c Check, target netip.AddrPort) attempt {
	request := grpcRequest(c, target)
	return connected(target, func(conn net.Conn) (Result, error) {
		if _, err := conn.Write(request); err != nil {
			return Result{}, err
		}
		in := readers.Get().(*bufio.Reader)
		defer readers.Put(in)
		in.Reset(io.LimitReader(conn, maxResponse))
		return readGRPC(in, conn)
	})
}

// grpcRequest returns the start of a connection, with one call of Health.Check.
func grpcRequest(c Check, target netip.AddrPort) []byte {
	// Writes to a buffer cannot fail, and a valid path is UTF-8 and fits a frame.
	var header bytes.Buffer
	encoder := hpack.NewEncoder(&header)
	for _, f := range [][2]string{
		{":method", "POST"}, {":scheme", "http"}, {":path", healthv1.Health_Check_FullMethodName},
		{":authority", authority(target)}, {"content-type", "application/grpc"}, {"te", "trailers"},
		{"user-agent", userAgent},
	} {
		_ = encoder.WriteField(hpack.HeaderField{Name: f[0], Value: f[1]})
	}
	message, _ := proto.Marshal(&healthv1.HealthCheckRequest{Service: c.Path})
	out := bytes.NewBufferString(http2.ClientPreface)
	frames := http2.NewFramer(out, nil)
	_ = frames.WriteSettings()
	_ = frames.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: header.Bytes(), EndHeaders: true})
	_ = frames.WriteData(1, true, append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...))
	return out.Bytes()
}

// readGRPC reads frames until the call ends. It acknowledges the server's settings on out.
func readGRPC(in io.Reader, out io.Writer) (Result, error) {
	frames := http2.NewFramer(out, in)
	frames.SetMaxReadFrameSize(maxFrame)
	frames.ReadMetaHeaders, frames.MaxHeaderListSize = hpack.NewDecoder(tableSize, nil), maxFrame
	var body []byte
	for {
		frame, err := frames.ReadFrame()
		if err == io.EOF || errors.Is(err, os.ErrDeadlineExceeded) || errors.As(err, new(syscall.Errno)) {
			return Result{}, err
		} else if err != nil {
			return Result{}, errNotGRPC
		}
		switch f := frame.(type) {
		case *http2.SettingsFrame:
			if !f.IsAck() {
				_ = frames.WriteSettingsAck() // if the connection is broken, the next read says so
			}
		case *http2.RSTStreamFrame:
			return Result{}, io.EOF
		case *http2.DataFrame:
			if body = append(body, f.Data()...); f.StreamEnded() {
				return Result{}, errNotGRPC // it has no trailers
			}
		case *http2.MetaHeadersFrame:
			if f.StreamEnded() {
				return judgeGRPC(f.Fields, body)
			}
		}
	}
}

func judgeGRPC(trailers []hpack.HeaderField, body []byte) (Result, error) {
	fields := map[string]string{}
	for _, f := range trailers {
		fields[f.Name] = f.Value
	}
	code, err := strconv.ParseUint(fields["grpc-status"], 10, 8)
	if err == nil && code != 0 {
		return Result{Output: printable.Clip(fields["grpc-message"], maxOutput)}, failure("gRPC " + codes.Code(code).String())
	}
	var answer healthv1.HealthCheckResponse
	if err != nil || len(body) < prefixSize || body[0] != 0 || proto.Unmarshal(body[prefixSize:], &answer) != nil {
		return Result{}, errNotGRPC
	}
	r := Result{Status: Failing, Summary: "gRPC " + answer.GetStatus().String()}
	if answer.GetStatus() == healthv1.HealthCheckResponse_SERVING {
		r.Status = Passing
	}
	return r, nil
}
