package corrosionapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

// tableStats counts the rows of tables.
func (h *Handler) tableStats(w http.ResponseWriter, r *http.Request) {
	raw, ok := h.body(w, r)
	if !ok {
		return
	}
	var req struct {
		Tables []string `json:"tables"`
	}
	if err := json.Unmarshal(raw, &req); err != nil {
		writeText(w, http.StatusUnprocessableEntity, "Failed to deserialize the JSON body into the target type: "+err.Error())
		return
	}
	known := map[string]bool{}
	for _, t := range h.DB.Tables() {
		known[t.Name] = true
	}
	out := struct {
		Total   int64    `json:"total_row_count"`
		Invalid []string `json:"invalid_tables"`
	}{Invalid: []string{}}
	for _, name := range req.Tables {
		if !known[schema.Lower(name)] {
			out.Invalid = append(out.Invalid, name)
			continue
		}
		n, err := h.count(r, name)
		if err != nil {
			writeError(w, http.StatusInternalServerError, err)
			return
		}
		out.Total += n
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(out)
}

func (h *Handler) count(r *http.Request, table string) (int64, error) {
	var n record.Value
	_, err := h.DB.Query(r.Context(), sqlite.Query{SQL: "SELECT count(*) FROM " + schema.Quote(table)}, func(_ []string, row store.Row) error {
		if row != nil {
			n = row[0]
		}
		return nil
	})
	return n.Int, err
}

// health responds with 200 if the node can write and its figures are within the thresholds in the
// query. As in Corrosion, queue_size is no threshold by itself: it excuses a high lag while the
// queue is short, because a slow peer may cause that lag.
func (h *Handler) health(w http.ResponseWriter, r *http.Request) {
	most := map[string]float64{"gaps": math.Inf(1), "max_queue": math.Inf(1), "p99_lag": math.Inf(1), "queue_size": -1, "failure_status": 0}
	for name := range most {
		text := r.URL.Query().Get(name)
		if text == "" {
			continue
		}
		var err error
		if most[name], err = strconv.ParseFloat(text, 64); err != nil {
			writeError(w, http.StatusBadRequest, fmt.Errorf("%s %q is not a number", name, text))
			return
		}
	}
	failure := http.StatusServiceUnavailable
	if n := most["failure_status"]; n >= 200 && n <= 999 {
		failure = int(n)
	}
	w.Header().Set("Content-Type", "application/json")
	is, err := h.Node.Health(r.Context())
	switch queue := float64(is.Queue); {
	case err != nil || is.Failed != nil:
		w.WriteHeader(failure)
		_, _ = w.Write(errorObject(cmp.Or(err, is.Failed).Error()))
		return
	case float64(is.Gaps) > most["gaps"], queue > most["max_queue"], is.P99Lag > most["p99_lag"] && queue > most["queue_size"]:
		w.WriteHeader(failure)
	}
	_, _ = fmt.Fprintf(w, `{"response":{"gaps":%d,"members":%d,"p99_lag":%s,"queue_size":%d}}`,
		is.Gaps, is.Members, jsonvalue.AppendReal(nil, is.P99Lag), is.Queue)
}
