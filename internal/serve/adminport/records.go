package adminport

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

// Records is the part of a store that the operator's commands use.
type Records interface {
	Tables() []schema.Table
	Snapshot(ctx context.Context) (store.Snapshot, error)
	// Withheld returns a withheld record by its content hash.
	Withheld(ctx context.Context, hash record.Hash) (store.Withheld, record.Record, error)
	// Release checks a withheld record again and shows it if it passes. Otherwise
	// the error is store.ErrWithheld with the reason.
	Release(ctx context.Context, hash record.Hash) error
	// Discard deletes a withheld record and keeps a stub of it.
	Discard(ctx context.Context, hash record.Hash) error
	// Verify compares every row with the record that was received for it.
	Verify(ctx context.Context) (store.Verification, error)
}

// Shard is one store of a process. A global node has one per region.
type Shard struct {
	Name    string // region of the shard; empty in a region's own cluster
	Records Records
}

// listPart is how many withheld records one message holds.
const listPart = 256

// WithStores lets s answer for the stores that shards returns. Each request
// calls shards again.
func (s *Service) WithStores(shards func() []Shard) *Service {
	s.shards = shards
	return s
}

// ListWithheld implements the service.
func (s *Service) ListWithheld(_ *adminv1.ListWithheldRequest, stream adminv1.AdminService_ListWithheldServer) error {
	for _, l := range s.shards() {
		list, err := withheldIn(stream.Context(), l)
		if err != nil {
			return grpcError(err)
		}
		for part := range slices.Chunk(list, listPart) {
			if err := stream.Send(&adminv1.ListWithheldResponse{Records: part}); err != nil {
				return err
			}
		}
	}
	return nil
}

func withheldIn(ctx context.Context, l Shard) ([]*adminv1.WithheldRecord, error) {
	snap, err := l.Records.Snapshot(ctx)
	if err != nil {
		return nil, fmt.Errorf("list withheld records: %w", err)
	}
	defer snap.Close()
	list, err := snap.Withheld()
	out := make([]*adminv1.WithheldRecord, len(list))
	for i, w := range list {
		out[i] = withheldProto(l.Name, w)
	}
	return out, err
}

func withheldProto(shard string, w store.Withheld) *adminv1.WithheldRecord {
	p := w.Point.Incarnation
	return &adminv1.WithheldRecord{
		Lane: shard, Table: w.Table, Key: keyText(w.Key),
		Node: string(p.Node), Boot: p.Boot, Bits: p.Bits, Version: uint64(w.Point.Sequence),
		Hash: w.Hash.String(), Reason: string(w.Reason), Detail: strings.ToValidUTF8(w.Detail, "�"),
		SinceUnixMs: w.Since.UnixMilli(), Stub: w.Stub, Size: uint64(w.Size),
	}
}

func keyText(k record.Key) string {
	cols, err := k.Columns()
	if err != nil {
		return hex.EncodeToString([]byte(k))
	}
	return valuesText(cols)
}

func valuesText(cols []record.Value) string {
	out := make([]string, len(cols))
	for i, v := range cols {
		out[i] = strings.ToValidUTF8(v.String(), "�")
	}
	return strings.Join(out, ", ")
}

// findWithheld returns the store that withholds a record, and the record. text is its
// content hash in hex.
func (s *Service) findWithheld(ctx context.Context, text string) (Shard, store.Withheld, record.Record, error) {
	var hash record.Hash
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != len(hash) {
		return Shard{}, store.Withheld{}, record.Record{}, status.Errorf(codes.InvalidArgument, "hash %q: want the 32 hex digits that 'firebreak withheld list' shows", text)
	}
	copy(hash[:], b)
	for _, l := range s.shards() {
		w, rec, err := l.Records.Withheld(ctx, hash)
		if err == nil || !errors.Is(err, store.ErrNotWithheld) {
			return l, w, rec, err
		}
	}
	return Shard{}, store.Withheld{}, record.Record{}, fmt.Errorf("record %s: %w", text, store.ErrNotWithheld)
}

// ShowWithheld implements the service.
func (s *Service) ShowWithheld(ctx context.Context, req *adminv1.ShowWithheldRequest) (*adminv1.ShowWithheldResponse, error) {
	l, w, rec, err := s.findWithheld(ctx, req.GetHash())
	if err != nil {
		return nil, grpcError(err)
	}
	out := &adminv1.ShowWithheldResponse{Record: withheldProto(l.Name, w), Deleted: rec.Deleted}
	names := map[record.ColumnID]string{}
	for _, t := range l.Records.Tables() {
		if t.ID == rec.Table {
			for _, c := range t.Columns {
				names[c.ID] = c.Name
			}
		}
	}
	err = record.EachCell(string(rec.Cells), func(c record.Cell) {
		name := names[c.Column]
		if name == "" {
			name = fmt.Sprintf("%016x", uint64(c.Column))
		}
		out.Cells = append(out.Cells, &adminv1.WithheldCell{Column: name, Value: strings.ToValidUTF8(c.Value.String(), "�")})
	})
	return out, grpcError(err)
}

// ReleaseWithheld implements the service.
func (s *Service) ReleaseWithheld(ctx context.Context, req *adminv1.ReleaseWithheldRequest) (*adminv1.ReleaseWithheldResponse, error) {
	l, w, _, err := s.findWithheld(ctx, req.GetHash())
	if err == nil {
		err = l.Records.Release(ctx, w.Hash)
	}
	return &adminv1.ReleaseWithheldResponse{}, grpcError(err)
}

// DiscardWithheld implements the service.
func (s *Service) DiscardWithheld(ctx context.Context, req *adminv1.DiscardWithheldRequest) (*adminv1.DiscardWithheldResponse, error) {
	l, w, _, err := s.findWithheld(ctx, req.GetHash())
	if err == nil {
		err = l.Records.Discard(ctx, w.Hash)
	}
	return &adminv1.DiscardWithheldResponse{}, grpcError(err)
}

// Verify implements the service. It sends one response per shard.
func (s *Service) Verify(_ *adminv1.VerifyRequest, stream adminv1.AdminService_VerifyServer) error {
	for _, l := range s.shards() {
		v, err := l.Records.Verify(stream.Context())
		if err != nil {
			return grpcError(err)
		}
		out := &adminv1.VerifyResponse{
			Lane: l.Name, Rows: uint64(v.Rows), Withheld: uint64(v.Withheld), Writers: uint64(v.Writers), More: uint64(v.More),
		}
		for _, d := range v.Damage {
			out.Damage = append(out.Damage, &adminv1.Damage{Table: d.Table, Key: valuesText(d.Key), What: strings.ToValidUTF8(d.What, "�")})
		}
		if err := stream.Send(out); err != nil {
			return err
		}
	}
	return nil
}

// grpcError converts an error to one with a gRPC status. All methods of the service
// use it.
func grpcError(err error) error {
	if err == nil {
		return nil
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	c := codes.Internal
	switch {
	case errors.Is(err, store.ErrNotWithheld), errors.Is(err, ErrNoWorker):
		c = codes.NotFound
	case errors.Is(err, store.ErrWithheld), errors.Is(err, ErrInUse):
		c = codes.FailedPrecondition
	case errors.Is(err, store.ErrClosed):
		c = codes.Unavailable
	case errors.Is(err, context.Canceled):
		c = codes.Canceled
	case errors.Is(err, context.DeadlineExceeded):
		c = codes.DeadlineExceeded
	}
	return status.Error(c, err.Error())
}
