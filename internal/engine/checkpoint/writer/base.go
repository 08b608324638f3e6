package writer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/benbjohnson/litestream"
	"github.com/superfly/ltx"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
)

// Litestream continues from its newest staged file, the base. If there is none, or the WAL has
// restarted since, it copies the whole database, and holds the write lock all that time. The node's
// writes must not wait so long. So a new child stages that copy itself, in a read transaction.

// stageLog copies the new part of the WAL to the local disk.
func (c *checkpointer) stageLog(ctx context.Context) error {
	if err := c.ensureBase(ctx); err != nil {
		return err
	}
	return c.db.Sync(ctx)
}

// ensureBase stages the whole database, unless Litestream can continue from a staged file. It must
// succeed before any call that reads Litestream's position, which Litestream then caches.
func (c *checkpointer) ensureBase(ctx context.Context) error {
	if c.hasBase {
		return nil
	}
	if c.db.SQLDB() == nil { // Litestream opens a missing database without an error
		return fs.ErrNotExist
	}
	salts, err := c.pinLog(ctx)
	if err != nil {
		return fmt.Errorf("pin the write-ahead log: %w", err)
	}
	_, last, err := c.db.MaxLTX()
	if err != nil {
		return err
	}
	head := retention.Head(c.archive.ownFiles())
	if last < head { // the staged files are outdated
		if err := os.RemoveAll(c.db.LTXLevelDir(0)); err != nil {
			return err
		}
	}
	last = max(last, head)
	if !c.stagedWith(last, salts) {
		if err := c.stageDatabase(ctx, last+1, salts); err != nil {
			return fmt.Errorf("copy the whole database: %w", err)
		}
	}
	c.hasBase = true
	return nil
}

// walSalts identifies a WAL from one restart to the next. See https://www.sqlite.org/fileformat.html#wal_file_format.
type walSalts [2]uint32

// pinLog keeps the WAL from restarting until Litestream restarts it, and returns its salts.
//
// Litestream's read transaction alone permits one restart, if it began when all of the WAL was in
// the database. But a later write cannot reach the database while that transaction is open.
func (c *checkpointer) pinLog(ctx context.Context) (walSalts, error) {
	const write = "INSERT INTO _litestream_seq (id, seq) VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET seq = seq + 1"
	if _, err := c.db.SQLDB().ExecContext(ctx, write); err != nil {
		return walSalts{}, err
	}
	wal, err := os.Open(c.db.WALPath()) // SQLite has no lock on this file that Close would release
	if err != nil {
		return walSalts{}, err
	}
	defer wal.Close()
	var header [litestream.WALHeaderSize]byte
	if _, err := io.ReadFull(wal, header[:]); err != nil {
		return walSalts{}, err
	}
	return walSalts{binary.BigEndian.Uint32(header[16:]), binary.BigEndian.Uint32(header[20:])}, nil
}

// stagedWith reports whether a transaction is staged, and was copied from the WAL with these salts.
func (c *checkpointer) stagedWith(n ltx.TXID, salts walSalts) bool {
	f, err := os.Open(c.db.LTXPath(0, n, n))
	if err != nil {
		return false
	}
	defer f.Close()
	h, _, err := ltx.DecodeHeader(f)
	return err == nil && salts == walSalts{h.WALSalt1, h.WALSalt2}
}

// stageDatabase stages all pages of the database as transaction n.
//
// SQLite does not tell how much of the WAL a reader sees. So the file points to the start of the
// WAL, and Litestream's next file repeats some pages. That file must reach the end of the WAL, or
// it would mix older pages with these: see MaxSyncWALBytes in openDatabase.
func (c *checkpointer) stageDatabase(ctx context.Context, n ltx.TXID, salts walSalts) error {
	if err := os.MkdirAll(c.db.LTXLevelDir(0), 0o700); err != nil {
		return err
	}
	path := c.db.LTXPath(0, n, n)
	f, err := os.OpenFile(path+storage.Unfinished, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, c.db.FileInfo().Mode())
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // fails after the rename
	out := bufio.NewWriterSize(f, 256<<10)
	err = c.encodeDatabase(ctx, out, ltx.Header{
		Version: ltx.Version, Flags: ltx.HeaderFlagNoChecksum, PageSize: uint32(c.db.PageSize()),
		MinTXID: n, MaxTXID: n,
		WALOffset: litestream.WALHeaderSize, WALSalt1: salts[0], WALSalt2: salts[1],
	})
	if err := errors.Join(err, out.Flush(), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// encodeDatabase writes one state of the database in Litestream's format. It adds the size and the
// time of that state to the header.
func (c *checkpointer) encodeDatabase(ctx context.Context, w io.Writer, h ltx.Header) error {
	tx, err := c.db.SQLDB().BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // it has only read
	if err := tx.QueryRowContext(ctx, "PRAGMA page_count").Scan(&h.Commit); err != nil {
		return err
	}
	h.Timestamp = time.Now().UnixMilli()
	enc, err := ltx.NewEncoder(w)
	if err != nil {
		return err
	}
	if err := enc.EncodeHeader(h); err != nil {
		return err
	}
	pages, err := tx.QueryContext(ctx, "SELECT pgno, data FROM sqlite_dbpage ORDER BY pgno")
	if err != nil {
		return err
	}
	defer pages.Close()
	for pages.Next() {
		var page ltx.PageHeader
		var data []byte
		if err := pages.Scan(&page.Pgno, &data); err != nil {
			return err
		}
		if page.Pgno == ltx.LockPgno(h.PageSize) { // SQLite never uses it, and the format forbids it
			continue
		}
		if err := enc.EncodePage(page, data); err != nil {
			return err
		}
	}
	if err := pages.Err(); err != nil {
		return err
	}
	return enc.Close()
}
