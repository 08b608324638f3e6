package httpd

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// decompressed returns r with a body that is decompressed if the client used gzip.
// For other encodings it answers 415, with a header that names gzip, and
// returns false.
func decompressed(w http.ResponseWriter, r *http.Request) (plain *http.Request, ok bool) {
	switch coding := strings.ToLower(strings.Join(r.Header.Values("Content-Encoding"), ", ")); coding {
	case "", "identity":
		return r, true
	case "gzip", "x-gzip":
	default:
		w.Header().Set("Accept-Encoding", "gzip")
		http.Error(w, fmt.Sprintf("unsupported Content-Encoding %s: only gzip is supported", coding), http.StatusUnsupportedMediaType)
		return nil, false
	}
	plain = r.WithContext(r.Context())
	plain.Body, plain.ContentLength = &gzipBody{ReadCloser: r.Body}, -1
	return plain, true
}

// gzipBody decompresses a body. The handler must limit the decompressed size.
type gzipBody struct {
	io.ReadCloser
	zip *gzip.Reader // nil before the first Read
}

func (u *gzipBody) Read(p []byte) (int, error) {
	if u.zip == nil {
		zip, err := gzip.NewReader(u.ReadCloser)
		if err != nil {
			return 0, err
		}
		u.zip = zip
	}
	return u.zip.Read(p)
}
