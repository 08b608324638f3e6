package corrosiontest

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

func (a *Agent) httpServer() *http.Server {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/transactions", withBody(parseStatements, a.serveTransaction))
	mux.HandleFunc("POST /v1/queries", withBody(parseStatement, a.serveQuery))
	mux.HandleFunc("POST /v1/subscriptions", withBody(parseStatement, a.serveSubscription))
	mux.HandleFunc("GET /v1/subscriptions/{id}", a.serveKnownSubscription)
	if !a.cfg.Old {
		mux.HandleFunc("POST /v1/updates/{table}", a.serveUpdates)
	}
	quiet := log.New(io.Discard, "", 0)
	return &http.Server{ErrorLog: quiet, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.cfg.Token != "" && r.Header.Get("Authorization") != "Bearer "+a.cfg.Token {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.Header()["Content-Type"] = nil // streams have none
		mux.ServeHTTP(w, r)
	})}
}

// withBody refuses a request whose body is not JSON of the right shape.
func withBody[T any](parse func(json.RawMessage) (T, error), serve func(http.ResponseWriter, *http.Request, T)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 2<<20))
		switch {
		case r.Header.Get("Content-Type") != "application/json":
			http.Error(w, "the content type is not application/json", http.StatusUnsupportedMediaType)
		case err != nil:
			http.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
		case !json.Valid(body) || jsonvalue.CheckUnicode(body) != nil:
			http.Error(w, "the body is not JSON", http.StatusBadRequest)
		default:
			if parsed, err := parse(body); err != nil {
				http.Error(w, err.Error(), http.StatusUnprocessableEntity)
			} else {
				serve(w, r, parsed)
			}
		}
	}
}

type statement struct {
	sql  string
	args []record.Value
}

var errShape = errors.New("the body is no statement or list of statements")

func parseStatements(raw json.RawMessage) (out []statement, err error) {
	items, isList := jsonvalue.Split(nil, raw)
	if !isList {
		return nil, errShape
	}
	out = make([]statement, len(items))
	for i := 0; i < len(items) && err == nil; i++ {
		out[i], err = parseStatement(items[i])
	}
	return out, err
}

// parseStatement parses "SQL" and ["SQL", [parameters]].
func parseStatement(raw json.RawMessage) (s statement, err error) {
	if json.Unmarshal(raw, &s.sql) == nil {
		return s, nil
	}
	parts, _ := jsonvalue.Split(nil, raw)
	if len(parts) != 2 || json.Unmarshal(parts[0], &s.sql) != nil {
		return s, errShape
	}
	parameters, isList := jsonvalue.Split(nil, parts[1])
	if !isList {
		return s, errShape
	}
	for _, p := range parameters {
		v, err := jsonvalue.Parse(p)
		if err != nil || v.Type == record.Text && p[0] != '"' {
			return s, errShape
		} else if v.Type == record.Real {
			v.Real = roughly(string(p))
		}
		s.args = append(s.args, v)
	}
	return s, nil
}

// roughly parses a real like a fast JSON parser: it rounds the digits, and rounds again
// when it scales them.
func roughly(number string) float64 {
	digits, exponent, _ := strings.Cut(strings.ToLower(number), "e")
	whole, fraction, _ := strings.Cut(digits, ".")
	f, _ := strconv.ParseFloat(whole+fraction, 64)
	scale, _ := strconv.Atoi(exponent)
	if scale -= len(fraction); scale < 0 {
		return f / math.Pow10(-scale)
	}
	return f * math.Pow10(scale)
}

func errorLine(err error) []byte {
	return append(jsonvalue.AppendText([]byte(`{"error":`), err.Error()), "}\n"...)
}

func refuse(w http.ResponseWriter, status int, err error) {
	w.WriteHeader(status)
	_, _ = w.Write(errorLine(err))
}

func columnsLine(names []string) []byte {
	list, _ := json.Marshal(names) // strings always marshal
	return fmt.Appendf(nil, "{\"columns\":%s}\n", list)
}

func appendRowLine(b []byte, id int, cells []record.Value) []byte {
	return append(jsonvalue.AppendRow(fmt.Appendf(b, `{"row":[%d,`, id), cells), "]}\n"...)
}

// errNotUTF8 ends a result in place of a row with such text. It does not say which row that is.
var errNotUTF8 = errors.New("invalid utf-8 sequence")

func isUTF8(cells []record.Value) bool {
	return !slices.ContainsFunc(cells, func(v record.Value) bool { return v.Type == record.Text && !utf8.ValidString(v.Data) })
}

func (a *Agent) serveQuery(w http.ResponseWriter, _ *http.Request, s statement) {
	var columns []string
	var rows [][]record.Value
	var err error
	a.locked(func() {
		var prepared interface {
			Readonly() bool
			Close() error
		}
		if prepared, err = a.db.Prepare(s.sql); err != nil {
			err = cmp.Or(errors.Unwrap(err), err) // the agent sends only SQLite's words
			return
		}
		defer prepared.Close()
		if err = errors.New("statement is not readonly"); prepared.Readonly() {
			columns, rows, err = a.run(s.sql, s.args...)
		}
	})
	if columns == nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	out := columnsLine(columns)
	for i, r := range rows {
		if !isUTF8(r) {
			err = errNotUTF8
			break
		}
		if at := slices.Index(columns, "sql"); at >= 0 {
			r[at].Data = wrapper.ReplaceAllString(r[at].Data, "")
		}
		out = appendRowLine(out, i+1, r)
	}
	end := []byte(`{"eoq":{"time":1.8e-7}}` + "\n")
	if err != nil {
		end = errorLine(err)
	}
	_, _ = w.Write(append(out, end...))
}

func (a *Agent) serveTransaction(w http.ResponseWriter, _ *http.Request, statements []statement) {
	var affected []int64
	var err error
	answer := map[string]any{"time": 0.001, "version": nil, "actor_id": nil}
	a.locked(func() {
		a.transactions++
		answer["actor_id"] = hex.EncodeToString(a.actor[:])
		before := a.version
		if affected, err = a.transact(statements); a.version > before {
			answer["version"] = a.version
		}
	})
	status, results := http.StatusOK, []map[string]any{}
	for _, n := range affected {
		results = append(results, map[string]any{"rows_affected": n, "time": 0.001})
	}
	if len(statements) == 0 {
		status, results = http.StatusBadRequest, []map[string]any{{"error": "at least 1 statement is required"}}
	} else if err != nil {
		status, results = http.StatusInternalServerError, []map[string]any{{"error": err.Error()}}
	}
	answer["results"] = results
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(answer)
}

// transact runs all statements or none, and tells the subscriptions. The caller holds mu.
func (a *Agent) transact(statements []statement) (affected []int64, err error) {
	if err := a.db.Script("BEGIN"); err != nil {
		return nil, err
	}
	for _, s := range statements {
		_, rows, err := a.run(s.sql, s.args...)
		if len(rows) > 0 {
			err = errors.New("the statement returned results")
		}
		n, countErr := dbfile.Number(a.db, "SELECT changes()")
		if err := errors.Join(err, countErr); err != nil {
			return nil, errors.Join(err, a.db.Script("ROLLBACK"))
		}
		affected = append(affected, n)
	}
	if err := a.db.Script("COMMIT"); err != nil {
		return nil, err
	}
	return affected, a.announce(true)
}
