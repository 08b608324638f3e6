//go:build !cgo

package native

import _ "github.com/firebreak-dev/firebreak/internal/engine/store/onesqlite" // says what is missing
