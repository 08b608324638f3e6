//go:build integration

package storage_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/s3test"
)

func open(t *testing.T, address string) storage.Storage {
	t.Helper()
	s, err := storage.OpenText(address)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func write(t *testing.T, s storage.Storage, name string, content []byte) {
	t.Helper()
	if err := s.Write(t.Context(), name, bytes.NewReader(content), int64(len(content))); err != nil {
		t.Fatal(err)
	}
}

// read reads a file from an offset.
func read(t *testing.T, s storage.Storage, name string, offset int64) ([]byte, error) {
	t.Helper()
	r, err := s.Read(t.Context(), name, offset)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(r)
	return b, errors.Join(err, r.Close())
}

func TestADirectoryAndABucketKeepFilesAlike(t *testing.T) {
	for what, address := range map[string]func(*testing.T) string{
		"directory": func(t *testing.T) string { return filepath.Join(t.TempDir(), "copies") },
		"bucket":    func(t *testing.T) string { return s3test.Start(t).Address },
	} {
		t.Run(what, func(t *testing.T) {
			s := open(t, address(t))
			if files, err := s.List(t.Context(), ""); err != nil || len(files) > 0 {
				t.Errorf("a new place has %v, %v", files, err)
			}
			big := make([]byte, 17<<20) // requires a multipart upload
			rand.Read(big)
			write(t, s, "w%2F1/7/ltx/0/a", []byte("first"))
			write(t, s, "w%2F1/7/ltx/0/a", []byte("other"))
			write(t, s, "w%2F1/7/ltx/1/empty", nil)
			write(t, s, "w%2F1/8/big", big)
			write(t, s, "w2/1/x", []byte("x"))

			files, err := s.List(t.Context(), "w%2F1")
			if want := []storage.File{{"w%2F1/7/ltx/0/a", 5}, {"w%2F1/7/ltx/1/empty", 0}, {"w%2F1/8/big", int64(len(big))}}; err != nil || !cmp.Equal(files, want) {
				t.Errorf("%v, %v", files, err)
			}
			folders, err := s.Folders(t.Context(), "")
			if err != nil || !slices.Equal(folders, []string{"w%2F1", "w2"}) {
				t.Errorf("folders %q, %v", folders, err)
			}
			for name, want := range map[string][]byte{"w%2F1/7/ltx/0/a": []byte("other"), "w%2F1/7/ltx/1/empty": {}, "w%2F1/8/big": big} {
				for _, from := range []int{0, len(want) / 2} {
					if b, err := read(t, s, name, int64(from)); err != nil || !bytes.Equal(b, want[from:]) {
						t.Errorf("%s from %d: %d bytes, %v", name, from, len(b), err)
					}
				}
			}
			if _, err := read(t, s, "w2/1/y", 0); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("a file that is not there: %v", err)
			}
			if err := errors.Join(s.Remove(t.Context(), "w2/1/x", "w2/1/y"), s.RemoveAll(t.Context(), "w%2F1/7"), s.RemoveAll(t.Context(), "w3")); err != nil {
				t.Error(err)
			}
			if files, err := s.List(t.Context(), ""); err != nil || len(files) != 1 {
				t.Errorf("left are %v, %v", files, err)
			}
		})
	}
}

func TestAFrontEndMayChangeAcceptEncoding(t *testing.T) {
	server := s3test.Start(t)
	server.Fault(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Accept-Encoding", strings.TrimPrefix(r.Header.Get("Accept-Encoding")+",gzip(gfe)", ","))
		server.Pass(w, r)
	})
	s := open(t, server.Address)
	write(t, s, "w1/parts", make([]byte, 17<<20))
	write(t, s, "w1/small", []byte("content"))
	if b, err := read(t, s, "w1/small", 3); err != nil || string(b) != "tent" {
		t.Errorf("read %q, %v", b, err)
	}
	if err := s.RemoveAll(t.Context(), "w1"); err != nil {
		t.Error(err)
	}
}

func TestAListGoesOnOverItsPages(t *testing.T) {
	if testing.Short() {
		t.Skip("lists 2,345 files, one page at a time")
	}
	server := s3test.Start(t)
	s := open(t, server.Address)
	dir := filepath.Join(server.Dir, "fleet", "w1")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	const n = 2_345 // a page of a list has 1,000 entries
	for i := range n {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%05d", i)), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	files, err := s.List(t.Context(), "w1")
	if err != nil || len(files) != n || files[n-1].Name != "w1/02344" {
		t.Errorf("%d files, %v", len(files), err)
	}
}

// Errors that an operator can fix contain the remedy. An incomplete list is an
// error.
func TestAnAlarmOfStorageNamesCauseAndRemedy(t *testing.T) {
	server := s3test.Start(t)
	wrong, stranger := filepath.Join(t.TempDir(), "keys"), filepath.Join(t.TempDir(), "keys")
	err := errors.Join(
		os.WriteFile(wrong, []byte("[default]\naws_access_key_id = tester\naws_secret_access_key = guessed\n"), 0o600),
		os.WriteFile(stranger, []byte("[default]\naws_access_key_id = nobody\naws_secret_access_key = testersecret\n"), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	nobody, err := loopback.Free()
	if err != nil {
		t.Fatal(err)
	}
	private := httptest.NewTLSServer(http.NotFoundHandler())
	defer private.Close()
	page := func(token string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, "<ListBucketResult><IsTruncated>true</IsTruncated>%s<Contents><Key>fleet/w1/x</Key></Contents></ListBucketResult>", token)
		}
	}
	for want, do := range map[string]struct {
		address string
		fault   http.HandlerFunc
	}{
		"the bucket does not exist":                                       {strings.Replace(server.Address, "copies", "nothing", 1), nil},
		"the secret key is wrong":                                         {strings.Replace(server.Address, server.Keys, wrong, 1), nil},
		"does not know this access key":                                   {strings.Replace(server.Address, server.Keys, stranger, 1), nil},
		"allow the credentials to list the bucket":                        {strings.Replace(server.Address, server.Keys, server.Guest, 1), nil},
		"http://" + nobody + " does not answer: check that it is running": {strings.Replace(server.Address, server.URL, "http://"+nobody, 1), nil},
		"AWS_CA_BUNDLE":                                                   {strings.Replace(server.Address, server.URL, private.URL, 1), nil},
		"want the lines [default]":                                        {strings.Replace(server.Address, server.Keys, os.DevNull, 1), nil},
		"no such file":                                                    {strings.Replace(server.Address, server.Keys, wrong+"x", 1), nil},
		"access denied: allow":                                            {server.Address, s3test.Refuse(http.StatusForbidden, "AccessDenied")},
		"set the clock":                                                   {server.Address, s3test.Refuse(http.StatusForbidden, "RequestTimeTooSkewed")},
		"in another region":                                               {server.Address, s3test.Refuse(http.StatusMovedPermanently, "PermanentRedirect")},
		"free some space":                                                 {server.Address, s3test.Refuse(http.StatusInsufficientStorage, "Whatever")},
		"see its log":                                                     {server.Address, s3test.Refuse(http.StatusInternalServerError, "Whatever")},
		"without a new continuation token":                                {server.Address, page("")},
		"is not an object listing":                                        {server.Address, func(http.ResponseWriter, *http.Request) {}},
		server.URL + " does not answer":                                   {server.Address, s3test.Gone},
	} {
		server.Fault(do.fault)
		files, err := open(t, do.address).List(t.Context(), "")
		if err == nil || !strings.Contains(err.Error(), want) || len(files) > 0 {
			t.Errorf("%s: %v, %v", want, files, err)
		}
	}
}

func TestAReadGoesOnAfterItsConnectionEnded(t *testing.T) {
	server := s3test.Start(t)
	s := open(t, server.Address)
	content := bytes.Repeat([]byte("0123456789"), 100_000)
	write(t, s, "file", content)
	server.Fault(func(w http.ResponseWriter, _ *http.Request) {
		server.Fault(nil)
		w.Header().Set("Content-Length", fmt.Sprint(len(content)))
		_, _ = w.Write(content[:123_456])
		panic(http.ErrAbortHandler)
	})
	if b, err := read(t, s, "file", 0); err != nil || !bytes.Equal(b, content) {
		t.Errorf("%d bytes, %v", len(b), err)
	}
}

func TestAWriteThatIsNotConfirmedHasFailed(t *testing.T) {
	server := s3test.Start(t)
	server.Fault(func(http.ResponseWriter, *http.Request) {}) // an empty answer, for example from a proxy whose server is down
	if err := open(t, server.Address).Write(t.Context(), "file", strings.NewReader("x"), 1); !storage.Unreachable(err) {
		t.Errorf("written: %v", err)
	}
}

// Buckets with object lock refuse uploads without a checksum.
func TestEveryUploadHasAChecksum(t *testing.T) {
	server := s3test.Start(t)
	var uploads, bare atomic.Int64
	server.Fault(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			uploads.Add(1)
			if r.Header.Get("Content-MD5") == "" {
				bare.Add(1)
			}
		}
		server.Pass(w, r)
	})
	s := open(t, server.Address)
	write(t, s, "small", []byte("x"))
	write(t, s, "parts", make([]byte, 17<<20))
	if uploads.Load() != 3 || bare.Load() > 0 {
		t.Errorf("of %d uploads %d have none", uploads.Load(), bare.Load())
	}
}

// The environment variables of the AWS tools may set the storage's address,
// including a path.
func TestTheBucketIsAskedForWhereTheStorageIs(t *testing.T) {
	server := s3test.Start(t)
	here := strings.Replace(server.Address, "endpoint="+server.URL+"&", "", 1)
	t.Setenv("AWS_ENDPOINT_URL_S3", server.URL)
	write(t, open(t, here), "file", []byte("x"))
	if b, err := read(t, open(t, server.Address), "file", 0); err != nil || string(b) != "x" {
		t.Errorf("written to the address of the environment: %q, %v", b, err)
	}
	var asked []string
	server.Fault(func(w http.ResponseWriter, r *http.Request) {
		asked = append(asked, r.URL.Path)
		w.Header().Set("ETag", "1")
	})
	write(t, open(t, strings.Replace(server.Address, server.URL, server.URL+"/storage/v1/s3", 1)), "file", []byte("x"))
	if want := []string{"/storage/v1/s3/copies/fleet/file"}; !slices.Equal(asked, want) {
		t.Errorf("asked for %q, want %q", asked, want)
	}
	server.Fault(s3test.Gone)
	if _, err := open(t, here).List(t.Context(), ""); err == nil || !strings.Contains(err.Error(), server.URL+" does not answer") {
		t.Errorf("an address of the environment that does not answer: %v", err)
	}
}

func TestTheServerIsToldHowToEncrypt(t *testing.T) {
	server := s3test.Start(t)
	var told []string
	server.Fault(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", "1")
		told = append(told, r.Header.Get("x-amz-server-side-encryption"), r.Header.Get("x-amz-server-side-encryption-aws-kms-key-id"))
	})
	for _, how := range []string{"", "&encryption=AES256", "&encryption=aws:kms&key=k1"} {
		write(t, open(t, server.Address+how), "file", []byte("x"))
	}
	if want := []string{"", "", "AES256", "", "aws:kms", "k1"}; !slices.Equal(told, want) {
		t.Errorf("told %q, want %q", told, want)
	}
}
