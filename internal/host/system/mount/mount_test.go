package mount

import (
	"os"
	"path/filepath"
	"testing"
)

const table = `22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw
30 22 0:40 / /mnt/backup rw shared:2 - nfs4 store:/copies rw,vers=4.2
31 22 8:17 / /mnt/my\040disk rw - xfs /dev/sdb1 rw
32 22 0:41 / /srv rw - autofs systemd-1 rw
33 22 0:42 / /srv rw - fuse.s3fs s3fs rw
34 22 0:43 / /office rw - cifs //files/office rw
35 22 0:44 / /Docker/host rw - 9p drvfs rw,aname=drvfs;path=C:\Program Files\Docker
`

func TestAPathIsOnTheLastMountAboveIt(t *testing.T) {
	for path, want := range map[string]struct {
		source  string
		network bool
	}{
		"/":                    {"/dev/sda1", false},
		"/mnt/backups":         {"/dev/sda1", false},
		"/mnt/backup":          {"store:/copies", true},
		"/mnt/backup/iad":      {"store:/copies", true},
		"/mnt/my disk/iad":     {"/dev/sdb1", false},
		"/srv/x":               {"s3fs", true},
		"/office/x":            {"//files/office", true},
		"/Docker/host/x":       {"drvfs", true},
		"/var/lib/firebreak/a": {"/dev/sda1", false},
	} {
		m, err := find(table, path)
		if err != nil || m.Source != want.source || m.Network() != want.network {
			t.Errorf("%s is on %+v, network %v, %v; want %+v", path, m, m.Network(), err, want)
		}
	}
	if _, err := find("", "/x"); err == nil {
		t.Error("an empty table has a mount")
	}
}

// Partitions and volumes are resolved to their physical disk.
func TestPartitionsAndVolumesOfOneDiskAreNotApart(t *testing.T) {
	sys := t.TempDir()
	for _, dir := range []string{"sda/sda1", "sda/sda2", "sdb/slaves", "dm-0/slaves"} {
		if err := os.MkdirAll(filepath.Join(sys, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, part := range []string{"sda1", "sda2"} {
		if err := os.WriteFile(filepath.Join(sys, "sda", part, "partition"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("../../sda/sda2", filepath.Join(sys, "dm-0", "slaves", "sda2")); err != nil {
		t.Fatal(err)
	}
	for device, want := range map[string]string{"sda/sda1": "sda", "sda": "sda", "dm-0": "sda", "sdb": "sdb"} {
		if got := disksBelow(filepath.Join(sys, device)); len(got) != 1 || filepath.Base(got[0]) != want {
			t.Errorf("%s is on %v, want %s", device, got, want)
		}
	}
}

func TestAFolderIsNotApartFromItsNeighbour(t *testing.T) {
	dir := t.TempDir()
	a, err := Of(filepath.Join(dir, "not", "yet"))
	if err != nil {
		t.Fatal(err)
	}
	b, err := Of(dir)
	if err != nil || a != b || SeparateDisks(a, b) {
		t.Errorf("%+v and %+v, %v", a, b, err)
	}
}
