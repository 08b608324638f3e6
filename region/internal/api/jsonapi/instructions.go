package jsonapi

import (
	"bytes"
	"encoding/json"
	"net/http"

	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// instructions streams instructions to a daemon until it disconnects.
func (h *handler) instructions(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet { // a HEAD request would never end
		httpapi.Fail(w, httpapi.Refusal(http.StatusMethodNotAllowed, "use GET to stream instructions"))
		return
	}
	out := h.Stream(w, r)
	stop := out.KeepAlive()
	defer stop()
	err := h.cfg.API.Instructions(&regionv1.InstructionsRequest{Client: "http " + r.RemoteAddr}, httpapi.SendTo(r.Context(), func(res *regionv1.InstructionsResponse) error {
		name := "list"
		if res.GetSuperseded() != nil {
			name = "superseded"
		}
		b, err := httpapi.JSON(res)
		if err != nil {
			return err
		}
		var line bytes.Buffer // protobuf may add spaces at random
		if err := json.Compact(&line, b); err != nil {
			return err
		}
		return out.Send("", name, line.Bytes())
	}))
	stop()
	out.Finish(err)
}
