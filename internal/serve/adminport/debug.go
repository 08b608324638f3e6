package adminport

import (
	"bytes"
	"fmt"
	"regexp"
	"runtime/pprof"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

// DebugFile is one file of the archive that `firebreak debug` collects.
type DebugFile struct {
	Name string
	Data []byte
}

// debugPart is the largest part of a file in one message, in bytes.
const debugPart = 1 << 20

// Debug implements the service.
func (s *Service) Debug(_ *adminv1.DebugRequest, stream adminv1.AdminService_DebugServer) error {
	var goroutines bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&goroutines, 1); err != nil { // one entry per stack, without argument values
		return grpcError(err)
	}
	files := []DebugFile{{"goroutines.txt", goroutines.Bytes()}}
	if s.info.Registry != nil {
		files = append(files, DebugFile{"metrics.txt", metricsText(s.info.Registry)})
	}
	if s.info.Files != nil {
		files = append(files, s.info.Files()...)
	}
	for _, f := range files {
		for part := range slices.Chunk(withoutSecrets(f.Data), debugPart) {
			if err := stream.Send(&adminv1.DebugResponse{File: f.Name, Part: part}); err != nil {
				return err
			}
		}
	}
	return nil
}

// metricsText returns the metrics in text format. An error becomes a comment at
// the end.
func metricsText(from prometheus.Gatherer) []byte {
	var b bytes.Buffer
	families, err := from.Gather()
	for _, f := range families {
		if _, e := expfmt.MetricFamilyToText(&b, f); e != nil {
			err = e
		}
	}
	if err != nil {
		fmt.Fprintf(&b, "# %q\n", err)
	}
	return b.Bytes()
}

// secrets matches secrets that an error message may have carried into a log,
// for example in a URL. Firebreak does not log secrets on purpose.
var secrets = []*regexp.Regexp{
	regexp.MustCompile(`(?s)(-----BEGIN [A-Z ]*PRIVATE KEY-----).*?(-----END|$)`),
	regexp.MustCompile(`(://)[^/@\s"]+(@)`),
	regexp.MustCompile(`(?i)(\bbearer )[^\s"]+()`),
	regexp.MustCompile(`(?i)([?&][a-z_-]*(?:secret|token|password|signature|credential|key)[a-z_-]*=)[^&\s"]+()`),
}

func withoutSecrets(text []byte) []byte {
	for _, s := range secrets {
		text = s.ReplaceAll(text, []byte("${1}REMOVED${2}"))
	}
	return text
}
