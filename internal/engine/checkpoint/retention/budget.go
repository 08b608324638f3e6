package retention

import "time"

// Budget says how much of a disk a node's checkpoints may use. All sizes are in bytes.
type Budget struct {
	Max      int64 // configured limit; zero means the default
	Disk     int64 // size of the disk
	Free     int64 // free space on it
	Database int64 // size of the database
	Used     int64 // size of the node's checkpoints on this disk
	Staged   int64 // size of those that wait on this disk to be stored, and are deleted then

	Waited time.Duration // since the newest checkpoint was stored, by a monotonic clock
}

// Limit returns the size limit. The default is a tenth of the disk, but at least five databases:
// the checkpoint before a storm, the storm and the newest one may each be as large as the database.
func (b Budget) Limit() int64 {
	if b.Max > 0 {
		return b.Max
	}
	return max(b.Disk/10, 5*b.Database)
}

// margin is the space for the write-ahead log and the growth of the database.
func (b Budget) margin() int64 { return min(b.Disk/4, 256<<20) }

// Reserve returns the space that checkpoints leave free. It includes the size of the database,
// which a schema change, a test restore or a merge needs for a while.
func (b Budget) Reserve() int64 { return b.Database + b.margin() }

// Scratch returns the space for temporary files. They may use the reserve, except for half of the margin.
func (b Budget) Scratch() int64 { return b.Free - b.margin()/2 }

// Low reports whether the node needs the remaining space, so that checkpoints must release all
// that they hold next to the database.
func (b Budget) Low() bool { return b.Free < b.margin()/3 }

// CanMerge reports whether there is space for the result of a merge.
func (b Budget) CanMerge(files []File) bool { return min(Bytes(files), b.Database) <= b.Scratch() }

// Allowed returns the size that the checkpoints may have now.
func (b Budget) Allowed() int64 { return min(b.Limit(), b.Used+b.Staged+b.Free-b.Reserve()) }

// Fits reports whether so many more bytes are allowed.
func (b Budget) Fits(need int64) bool { return b.Used+need <= b.Allowed() }

// Target returns the size to which checkpoints are thinned. It is less than allowed, so that one
// merge makes room for many checkpoints.
func (b Budget) Target() int64 {
	allowed := b.Allowed()
	return allowed - max(allowed-b.Database, allowed/4, 0)/4
}

// Spare returns the space for files that only repeat others.
func (b Budget) Spare() int64 { return b.Allowed()/2 - b.Used }
