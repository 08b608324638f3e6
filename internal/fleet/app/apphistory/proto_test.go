package apphistory_test

import (
	"math"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
)

func TestTheLargestRecordFitsInAMessage(t *testing.T) {
	const forCoverage = 16 << 10
	text := strings.Repeat("x", apphistory.MaxText)
	state := apphistory.State{Healthy: math.MaxUint32, All: math.MaxUint32, Failed: math.MaxUint32, Cause: text}
	r := apphistory.Record{
		Samples: slices.Repeat([]apphistory.Sample{{AtMS: math.MaxInt64, State: state, Image: text}}, apphistory.MaxSamples),
		Spans:   slices.Repeat([]apphistory.Span{{FromMS: math.MaxInt64, ToMS: math.MaxInt64, Alone: true, Open: true}}, apphistory.MaxSpans),
	}
	if size := proto.Size(r.Proto()); size+forCoverage > apphistory.MaxMessage {
		t.Errorf("it has %d bytes", size)
	}
}
