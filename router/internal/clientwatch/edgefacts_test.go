package clientwatch

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

func TestRouterKeepsEveryFactOfAnEdgesCertificate(t *testing.T) {
	want := &clusterv1.Certificate{}
	m := want.ProtoReflect()
	for i, fields := 0, m.Descriptor().Fields(); i < fields.Len(); i++ {
		switch f := fields.Get(i); {
		case f.IsList():
			m.Mutable(f).List().Append(protoreflect.ValueOfString("x"))
		case f.Kind() == protoreflect.StringKind:
			m.Set(f, protoreflect.ValueOfString("x"))
		case f.Kind() == protoreflect.BoolKind:
			m.Set(f, protoreflect.ValueOfBool(true))
		default:
			m.Set(f, protoreflect.ValueOfInt64(1))
		}
	}
	if got := boundedFacts(&clusterv1.Facts{Certificate: want}).GetCertificate(); !proto.Equal(got, want) {
		t.Errorf("got %v\nwant %v", got, want)
	}
}

func TestRouterKeepsEveryWarningOfAnEdge(t *testing.T) {
	for _, cause := range []alarm.Cause{alarm.HTTPSMissing, alarm.HTTPSNotIssued, alarm.HTTPSExpires, alarm.ChainMissing, alarm.EditUndone, alarm.SettingsMissing, alarm.SettingsAwaited, alarm.EdgeDrained} {
		sent := &clusterv1.Facts{Warnings: []*clusterv1.Alarm{{Cause: string(alarm.AppShort)}, {Cause: string(cause)}}}
		if got := alarm.WarningsFromProto(boundedFacts(sent).GetWarnings()); len(got) != 1 || got[0].Cause != cause {
			t.Errorf("%s: got %v, want it without the warning that only a router may find", cause, got)
		}
	}
}
