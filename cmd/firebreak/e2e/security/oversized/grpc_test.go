//go:build integration

package oversized

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	_ "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	_ "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	_ "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	_ "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
	_ "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	_ "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	_ "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func dial(t *testing.T, address string, with credentials.TransportCredentials) *grpc.ClientConn {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(with))
	harness.Check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func dialPlain(t *testing.T, address string) *grpc.ClientConn {
	return dial(t, address, insecure.NewCredentials())
}

func dialAs(t *testing.T, p *process, who *identity.Source) *grpc.ClientConn {
	return dial(t, renewal.AddressesOf(p.file).GetGrpc(), credentials.NewTLS(who.Client(func(identity.ID) error { return nil })))
}

// methods returns those of all services that this program knows.
func methods() (all []protoreflect.MethodDescriptor) {
	for file := range protoregistry.GlobalFiles.RangeFiles {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				all = append(all, service.Methods().Get(j))
			}
		}
	}
	return all
}

// call sends n empty items of a list, and returns the error in place of the first answer.
func call(t *testing.T, conn *grpc.ClientConn, m protoreflect.MethodDescriptor, f protoreflect.FieldDescriptor, n int) error {
	request := &emptypb.Empty{}
	request.ProtoReflect().SetUnknown(bytes.Repeat(emptyItem(f), n))
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second) // a watch may have nothing to answer
	defer cancel()
	both := &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
	stream, err := conn.NewStream(ctx, both, "/"+string(m.Parent().FullName())+"/"+string(m.Name()), grpc.WaitForReady(true))
	harness.Check(t, err)
	_ = stream.SendMsg(request) // RecvMsg has the cause
	_ = stream.CloseSend()
	return stream.RecvMsg(&emptypb.Empty{})
}

func isTooLarge(err error) bool { return err != nil && strings.Contains(err.Error(), "split it") }

func emptyItem(f protoreflect.FieldDescriptor) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, f.Number(), protowire.BytesType), nil)
}

// floodGRPC fills each list of each request: first the whole message, and then with fewer items until the
// process decodes them.
func floodGRPC(t *testing.T, p *process, conn *grpc.ClientConn) {
	lists := 0
	for _, m := range methods() {
		for i := range m.Input().Fields().Len() {
			f := m.Input().Fields().Get(i)
			if !f.IsList() || f.IsPacked() {
				continue
			}
			n := rpc.MaxMessage / len(emptyItem(f))
			err := call(t, conn, m, f, n)
			if status.Code(err) == codes.Unimplemented {
				continue
			}
			if !isTooLarge(err) {
				t.Errorf("%d items of %s: %v", n, f.FullName(), err)
			}
			for n = 120_000; isTooLarge(err); n = n * 2 / 3 {
				err = call(t, conn, m, f, n)
			}
			p.survives(t, string(f.FullName()))
			lists++
		}
	}
	if lists == 0 {
		t.Errorf("the %s has got no request", p.role)
	}
}
