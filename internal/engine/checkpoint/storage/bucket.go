package storage

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
)

const (
	partSize         = 16 << 20 // size of a part in multipart uploads; a file has 10,000 parts at most
	parallelRemovals = 16       // parallel requests to remove files
	readTries        = 5        // attempts to continue a download after the connection has failed
)

// bucket stores files in object storage.
type bucket struct {
	at address.Address

	mu   sync.Mutex // guards the field below
	made *s3.Client // nil until credentials were found
}

func (b *bucket) client(ctx context.Context) (*s3.Client, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.made == nil {
		c, err := newClient(ctx, b.at)
		if err != nil {
			return nil, unreachable{fmt.Errorf("object storage %s: %w", b.Path(""), err)}
		}
		b.made = c
	}
	return b.made, nil
}

func (b *bucket) Path(name string) string {
	return "s3://" + path.Join(b.at.Bucket, b.at.Prefix, name)
}

func (b *bucket) key(name string) *string { return aws.String(path.Join(b.at.Prefix, name)) }

// folder returns the common prefix of all keys in a folder.
func (b *bucket) folder(name string) string {
	if p := path.Join(b.at.Prefix, name); p != "" {
		return p + "/"
	}
	return ""
}

// pages lists a folder and calls each for every page of the list.
func (b *bucket) pages(ctx context.Context, folder, delimiter string, each func(*s3.ListObjectsV2Output)) error {
	c, err := b.client(ctx)
	if err != nil {
		return err
	}
	in := &s3.ListObjectsV2Input{Bucket: &b.at.Bucket, Prefix: aws.String(b.folder(folder))}
	if delimiter != "" {
		in.Delimiter = &delimiter
	}
	for {
		out, err := c.ListObjectsV2(ctx, in)
		if err != nil {
			return b.explain("list", folder, err)
		}
		if out.Name == nil && out.IsTruncated == nil { // an empty answer, for example from a proxy, is not an empty list
			return unreachable{fmt.Errorf("list %s: the storage's response is not an object listing", b.Path(folder))}
		}
		each(out)
		if !aws.ToBool(out.IsTruncated) {
			return nil
		}
		if next := aws.ToString(out.NextContinuationToken); next == "" || next == aws.ToString(in.ContinuationToken) {
			return unreachable{fmt.Errorf("list %s: the storage returned a truncated listing without a new continuation token", b.Path(folder))}
		}
		in.ContinuationToken = out.NextContinuationToken
	}
}

func (b *bucket) List(ctx context.Context, folder string) (out []File, err error) {
	err = b.pages(ctx, folder, "", func(page *s3.ListObjectsV2Output) {
		for _, o := range page.Contents {
			name := strings.TrimPrefix(aws.ToString(o.Key), b.folder(""))
			if !strings.HasSuffix(name, "/") { // some tools create an object for each folder
				out = append(out, File{name, aws.ToInt64(o.Size)})
			}
		}
	})
	if err != nil {
		return nil, err // without an incomplete list
	}
	return out, nil
}

func (b *bucket) Folders(ctx context.Context, folder string) (out []string, err error) {
	err = b.pages(ctx, folder, "/", func(page *s3.ListObjectsV2Output) {
		for _, p := range page.CommonPrefixes {
			out = append(out, path.Base(aws.ToString(p.Prefix)))
		}
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (b *bucket) Read(ctx context.Context, name string, offset int64) (io.ReadCloser, error) {
	r := &reader{ctx: ctx, b: b, name: name, at: offset, tries: readTries}
	return r, r.open()
}

// reader reads an object. If the connection fails, it continues at the same
// position.
type reader struct {
	ctx    context.Context
	b      *bucket
	name   string
	at     int64
	tries  int
	tag    *string // ETag of the object, so that all parts are from one version
	stream io.ReadCloser
}

func (r *reader) open() error {
	c, err := r.b.client(r.ctx)
	if err != nil {
		return err
	}
	in := &s3.GetObjectInput{Bucket: &r.b.at.Bucket, Key: r.b.key(r.name), IfMatch: r.tag}
	if r.at > 0 {
		in.Range = aws.String(fmt.Sprintf("bytes=%d-", r.at))
	}
	out, err := c.GetObject(r.ctx, in)
	if err != nil {
		r.stream = io.NopCloser(strings.NewReader(""))
		return r.b.explain("read", r.name, err)
	}
	r.stream, r.tag = out.Body, out.ETag
	return nil
}

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.stream.Read(p)
	r.at += int64(n)
	if err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	if r.tries--; r.tries == 0 || r.ctx.Err() != nil {
		return n, r.b.explain("read", r.name, err)
	}
	return n, errors.Join(r.stream.Close(), r.open())
}

func (r *reader) Close() error { return r.stream.Close() }

func (b *bucket) Write(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	c, err := b.client(ctx)
	if err != nil {
		return err
	}
	if size > partSize {
		return b.explain("write", name, b.parts(ctx, c, name, from, size))
	}
	sum, err := md5Of(from, 0, size)
	if err != nil {
		return err
	}
	in := &s3.PutObjectInput{Bucket: &b.at.Bucket, Key: b.key(name), Body: io.NewSectionReader(from, 0, size), ContentLength: &size, ContentMD5: sum}
	in.ServerSideEncryption, in.SSEKMSKeyId = b.encryption()
	out, err := c.PutObject(ctx, in)
	if err == nil && aws.ToString(out.ETag) == "" {
		err = errors.New("the storage did not confirm the upload: its response has no ETag")
	}
	return b.explain("write", name, err)
}

// md5Of returns the MD5 checksum of a part, for the header Content-MD5. Buckets
// with object lock require it.
func md5Of(from io.ReaderAt, offset, size int64) (*string, error) {
	sum := md5.New()
	if _, err := io.Copy(sum, io.NewSectionReader(from, offset, size)); err != nil {
		return nil, err
	}
	return aws.String(base64.StdEncoding.EncodeToString(sum.Sum(nil))), nil
}

func (b *bucket) encryption() (how types.ServerSideEncryption, key *string) {
	if b.at.Key != "" {
		key = &b.at.Key
	}
	return types.ServerSideEncryption(b.at.Encryption), key
}

// abortTime limits the request that cancels an incomplete upload.
const abortTime = 10 * time.Second

func (b *bucket) parts(ctx context.Context, c *s3.Client, name string, from io.ReaderAt, size int64) error {
	begin := &s3.CreateMultipartUploadInput{Bucket: &b.at.Bucket, Key: b.key(name)}
	begin.ServerSideEncryption, begin.SSEKMSKeyId = b.encryption()
	upload, err := c.CreateMultipartUpload(ctx, begin)
	if err != nil {
		return err
	}
	each := max(partSize, size/9_999+1)
	var done []types.CompletedPart
	for offset := int64(0); offset < size && err == nil; offset += each {
		length, number := min(each, size-offset), aws.Int32(int32(len(done)+1))
		var sum *string
		if sum, err = md5Of(from, offset, length); err != nil {
			break
		}
		var part *s3.UploadPartOutput
		part, err = c.UploadPart(ctx, &s3.UploadPartInput{
			Bucket: &b.at.Bucket, Key: b.key(name), UploadId: upload.UploadId, PartNumber: number,
			Body: io.NewSectionReader(from, offset, length), ContentLength: &length, ContentMD5: sum,
		})
		if err == nil {
			done = append(done, types.CompletedPart{ETag: part.ETag, PartNumber: number})
		}
	}
	if err == nil {
		_, err = c.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
			Bucket: &b.at.Bucket, Key: b.key(name), UploadId: upload.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: done},
		})
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTime)
		defer cancel()
		_, aborted := c.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: &b.at.Bucket, Key: b.key(name), UploadId: upload.UploadId})
		if aborted != nil { // they use storage until a lifecycle rule of the bucket removes them
			err = fmt.Errorf("%w; aborting the multipart upload also failed, so its parts remain: %w", err, aborted)
		}
	}
	return err
}

// Remove sends one request per file: some implementations do not support
// requests for several files.
func (b *bucket) Remove(ctx context.Context, names ...string) error {
	c, err := b.client(ctx)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelRemovals)
	for _, name := range names {
		g.Go(func() error {
			_, err := c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.at.Bucket, Key: b.key(name)})
			if err = b.explain("remove", name, err); errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			return err
		})
	}
	return g.Wait()
}

func (b *bucket) RemoveAll(ctx context.Context, folder string) error {
	files, err := b.List(ctx, folder)
	if err != nil {
		return err
	}
	names := make([]string, len(files))
	for i, f := range files {
		names[i] = f.Name
	}
	return b.Remove(ctx, names...)
}
