package kafka

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The responses of other nodes are checked as requests are (shape.go) before kmsg decodes them: a node may be of
// another version, or no node at all.

// maxResponseElements bounds a response's array elements. Metadata of 100,000 partitions has about a million.
const maxResponseElements = 1 << 23

// DecodeResponse decodes the body of another node's response, whose version is set. Its byte slices and tagged
// fields alias the body.
func DecodeResponse(resp kmsg.Response, body []byte) error {
	return declarationOf(resp.Key()).decodeResponse(resp, body)
}

func (d *declaration) decodeResponse(resp kmsg.Response, body []byte) error {
	name := kmsg.NameForKey(resp.Key())
	if d.responseShape == nil {
		panic("BUG: no response shape is declared for " + name)
	}
	w := walker{src: body, version: resp.GetVersion(), flexible: resp.IsFlexible(), most: maxResponseElements}
	w.structure(d.responseShape)
	err := w.err
	if err == nil {
		err = resp.ReadFrom(body)
	}
	if err != nil {
		return fmt.Errorf("response to %s version %d: %w", name, resp.GetVersion(), err)
	}
	return nil
}

// SplitResponse returns the correlation id and the body of a response frame, which is given without its length.
func SplitResponse(frame []byte, flexible bool) (correlation int32, body []byte, err error) {
	if len(frame) < 4 {
		return 0, nil, errors.New("response without a header")
	}
	correlation = int32(binary.BigEndian.Uint32(frame))
	body = frame[4:]
	if !flexible {
		return correlation, body, nil
	}
	w := walker{src: body, flexible: true, most: maxElements}
	w.tags(nil)
	if w.err != nil {
		return 0, nil, fmt.Errorf("response header: %w", w.err)
	}
	return correlation, w.src, nil
}
