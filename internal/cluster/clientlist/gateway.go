package clientlist

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
)

// The routes of a node.
const (
	PathList       = "/clients"
	PathDisconnect = "/clients/disconnect"

	consoleList       = "/api/dashboard/clients"
	consoleDisconnect = "/api/dashboard/disconnect-clients"
)

const maxResponse = 16 << 20

// Amend adds a standalone gateway's part to a node's successful response about clients, and leaves other
// responses alone. It is the ModifyResponse of a reverse proxy.
func (p *Process) Amend(resp *http.Response) error {
	if resp.StatusCode != http.StatusOK || resp.Request.Method == http.MethodHead {
		return nil
	}
	switch resp.Request.URL.Path {
	case PathList, consoleList:
		return rewrite(resp, func(l *Listing) error {
			l.add(p.list(l.Query))
			return nil
		})
	case PathDisconnect, consoleDisconnect:
		return rewrite(resp, func(c *Closed) error {
			if err := c.Selector.ValidateForDisconnect(); err != nil {
				return err
			}
			c.add(p.disconnect(c.Selector))
			return nil
		})
	}
	return nil
}

func rewrite[T any](resp *http.Response, change func(*T) error) error {
	var value T
	err := json.NewDecoder(io.LimitReader(resp.Body, maxResponse)).Decode(&value)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return fmt.Errorf("read a node's response about clients: %w", err)
	}
	if err := change(&value); err != nil {
		return fmt.Errorf("a node's response about clients is invalid: %w", err)
	}
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	resp.ContentLength = int64(len(body))
	resp.Header.Set("Content-Length", strconv.Itoa(len(body)))
	return nil
}
