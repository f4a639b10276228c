package httpapi

import (
	"encoding/json"
	"io"
	"net/http"
	"time"
)

// maxVerifyOptions bounds the body of a request, in bytes.
const maxVerifyOptions = 256 << 10

// verify answers with one JSON object a line, as they come; the last one has
// "done" or "error". It lasts as long as there is something to verify.
func verify(w http.ResponseWriter, r *http.Request, opts Options) {
	if err := byProgram(r); err != nil {
		answer(w, r, opts, 0, func(*http.Request) (any, error) { return nil, err })
		return
	}
	options, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxVerifyOptions))
	if err != nil {
		text(w, http.StatusRequestEntityTooLarge, "the options can't be read or are too long")
		return
	}
	rc := http.NewResponseController(w)
	if err := rc.SetReadDeadline(time.Time{}); err != nil { // or the request ends when its own has passed
		text(w, http.StatusInternalServerError, "can't stream")
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	emit := func(event any) error {
		line, err := json.Marshal(event)
		if err != nil {
			return err
		}
		if err := rc.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
			return err
		}
		if _, err := w.Write(append(line, '\n')); err != nil {
			return err
		}
		return rc.Flush()
	}
	if err := opts.Verify(r.Context(), options, emit); err != nil && r.Context().Err() == nil {
		opts.Logger.Info("a verification of the cluster ended early", "err", err)
		_ = emit(struct { // an error means that the client has gone
			Error string `json:"error"`
		}{err.Error()})
	}
}
