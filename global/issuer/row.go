package issuer

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// Row is one stored fact. A later row with the same kind and key replaces it.
type Row struct {
	Kind, Key string
	Data      []byte // a message of the issuer's API
	Written   int64  // Unix milliseconds, and above that of the row's earlier version; Config.Put raises it to that
	Deleted   bool   // the row with this kind and key is deleted
}

// The kinds of rows, with their keys and messages. A node skips kinds that it does not know.
const (
	kindTrust      = "trust"      // no key; Signed
	kindKey        = "key"        // no key; SetAuthorityRequest
	kindToken      = "token"      // hash of the secret; Token
	kindUse        = "use"        // a token's id, a space and a holder; no message
	kindPastUses   = "past-uses"  // a token's id; Token, with the number of its deleted uses
	kindMember     = "member"     // holder; Member
	kindGrant      = "grant"      // holder; Grant
	kindRevocation = "revocation" // holder; Signed
	kindDeparture  = "departure"  // holder; no message
	kindOperator   = "operator"   // an operator's name; Operator
	kindRebuild    = "rebuild"    // no key; no message
)

// MaxRow limits Row.Data, in bytes.
const MaxRow = 64 << 10

func newRow(kind, key string, m proto.Message) Row {
	data, _ := proto.Marshal(m) // it fails only for invalid UTF-8, and all texts were checked
	return Row{Kind: kind, Key: key, Data: data}
}

func keyOf(h identity.Holder) string { return h.ID.String() + " " + h.Host }

func holderOf(key string) (identity.Holder, error) {
	uri, host, _ := strings.Cut(key, " ")
	return identity.ParseHolder(uri, host)
}

func useRow(token string, h identity.Holder) Row {
	return Row{Kind: kindUse, Key: token + " " + keyOf(h)}
}
