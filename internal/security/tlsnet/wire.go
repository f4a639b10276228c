package tlsnet

import (
	"crypto/tls"
	"net"
	"sync"
)

const (
	recordBytes = 16 << 10 // of plaintext in a TLS record
	// batchRecords are encrypted and then written with one system call. crypto/tls makes one for each.
	batchRecords = 16
)

var (
	plaintexts  = sync.Pool{New: func() any { return new([recordBytes]byte) }}
	ciphertexts = sync.Pool{New: func() any { return new(make([]byte, 0, batchRecords*(recordBytes+64))) }}
)

// wire is the socket as crypto/tls sees it. Between hold and the end of flush, records gather in
// memory. A write that times out in flush is so hidden from crypto/tls, which could not go on after it.
type wire struct {
	net.Conn
	unread []byte // was read to tell TLS from plaintext

	mu   sync.Mutex // a reader writes too: alerts and key updates
	held *[]byte    // nil: writes go to the socket
	sent int        // of held
}

func (w *wire) Read(p []byte) (int, error) {
	if len(w.unread) == 0 {
		return w.Conn.Read(p)
	}
	n := copy(p, w.unread)
	w.unread = w.unread[n:]
	return n, nil
}

func (w *wire) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.held == nil {
		return w.Conn.Write(p)
	}
	*w.held = append(*w.held, p...)
	return len(p), nil
}

func (w *wire) hold() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.held == nil {
		w.held = ciphertexts.Get().(*[]byte)
	}
}

// flush writes what is held. After an error the rest stays held.
func (w *wire) flush() (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.held == nil {
		return 0, nil
	}
	n, err := w.Conn.Write((*w.held)[w.sent:])
	if w.sent += n; err == nil {
		*w.held = (*w.held)[:0]
		ciphertexts.Put(w.held)
		w.held, w.sent = nil, 0
	}
	return n, err
}

// encrypt consumes up to batchRecords of bufs. Small pieces share a record.
func encrypt(t *tls.Conn, bufs *net.Buffers) error {
	gathered := plaintexts.Get().(*[recordBytes]byte)
	defer plaintexts.Put(gathered)
	for i := 0; i < batchRecords && len(*bufs) > 0; i++ {
		var record []byte
		if first := (*bufs)[0]; len(first) > recordBytes {
			record, (*bufs)[0] = first[:recordBytes], first[recordBytes:]
		} else {
			n, _ := bufs.Read(gathered[:]) // the error is io.EOF
			record = gathered[:n]
		}
		if _, err := t.Write(record); err != nil {
			return err
		}
	}
	return nil
}
