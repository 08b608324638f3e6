package accesstable

import (
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"

	"golang.org/x/sync/singleflight"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/system/account"
)

// TableMethods show users' tables, so their callers must also pass CheckTables.
var TableMethods = []string{"Query", "WatchQuery", "SchemaStatus", "SchemaHistory"}

// CheckTables returns an error if a certificate keeps its holder from users' tables. Nil passes.
func CheckTables(c *x509.Certificate) error {
	if id, _ := identity.FromCertificate(c); id.Role == identity.Client && !id.IsReader() && !identity.ReadsTables(c) {
		return fmt.Errorf("client %s may not run SQL or read users' tables. "+
			"For an edge, join again with a token from 'firebreak token create --role edge --read-tables'. "+
			"For a tool, run 'firebreak tls issue' with --role client --name %[1]s%s", id.Name, identity.ReaderSuffix)
	}
	return nil
}

// Loopback decides who may write, and read users' tables, at a port without a token.
type Loopback struct {
	File  string // the node's socket, or else the data directory; its group is admitted, besides root and our own user
	Table string // of the port in the configuration file

	lookups singleflight.Group // they start processes, so each user gets one at a time
}

// Accepted returns the check for a connection. Call it in the loop that accepts connections.
func (l *Loopback) Accepted(conn net.Conn) (check func() error) {
	uid, err := network.PeerUser(conn)
	return sync.OnceValue(func() error {
		if err != nil {
			return fmt.Errorf("cannot find the user of this connection (%w): set %s.token_file and send that token", err, l.Table)
		}
		_, denied, _ := l.lookups.Do(strconv.Itoa(uid), func() (any, error) { return nil, l.checkUser(uid) })
		return denied
	})
}

func (l *Loopback) checkUser(uid int) error {
	if uid == 0 || uid == os.Geteuid() {
		return nil
	}
	info, errFile := os.Stat(l.File)
	u, errUser := account.ByID(uid)
	if errFile != nil || errUser != nil {
		return fmt.Errorf("user %d may not write or run SQL here: set %s.token_file and send that token", uid, l.Table)
	}
	gid := int(info.Sys().(*syscall.Stat_t).Gid)
	group := strconv.Itoa(gid)
	if groups, _ := u.GroupIds(); slices.Contains(groups, group) {
		return nil
	}
	if g, err := account.GroupByID(gid); err == nil {
		group = g.Name
	}
	return fmt.Errorf("user %s may not write or run SQL here: run 'usermod -aG %s %[1]s', or set %[3]s.token_file and send that token",
		u.Username, group, l.Table)
}
