package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

const (
	codecNone = iota
	codecGzip
	codecSnappy
	codecLZ4
	codecZstd
)

// CodecNames has the name of each value of Batch.Codec that Validate accepts.
var CodecNames = [...]string{"none", "gzip", "snappy", "lz4", "zstd"}

// Decoders are pooled for the process: they carry no state from one use to the next.
var (
	gzipReaders = sync.Pool{New: func() any { return new(gzip.Reader) }}
	lz4Readers  = sync.Pool{New: func() any { return lz4.NewReader(nil) }}
	zstdReaders = sync.Pool{New: func() any {
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(MaxRecordsBytes), zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			panic("BUG: zstd options: " + err.Error())
		}
		return d
	}}
)

// compressed is the body of a compressed batch.
type compressed struct {
	codec int
	data  []byte
	// strict rejects data that some Kafka client cannot decompress, even if this package can.
	strict bool
	// looseFraming exempts from strict what Batch.Reframe can correct.
	looseFraming bool
}

// codecError reports a body that cannot be decompressed. It wraps ErrCorrupt.
type codecError struct {
	codec int
	err   error
}

func (e *codecError) reason() string {
	return fmt.Sprintf("its %s data can't be decompressed: %v", CodecNames[e.codec], e.err)
}
func (e *codecError) Error() string { return ErrCorrupt.Error() + ": " + e.reason() }
func (e *codecError) Unwrap() error { return ErrCorrupt }

var errTrailing = errors.New("bytes follow the end of the stream")

// decompress fills the empty dst, and returns ErrTooLarge if its capacity is too small.
func (p compressed) decompress(dst []byte) (out []byte, err error) {
	switch p.codec {
	case codecGzip:
		out, err = p.gunzip(dst)
	case codecSnappy:
		out, err = p.unsnappy(dst)
	case codecLZ4:
		out, err = p.unlz4(dst)
	case codecZstd:
		out, err = p.unzstd(dst)
	default:
		return nil, fmt.Errorf("%w: %d", ErrUnknownCodec, p.codec)
	}
	if err != nil && !errors.Is(err, ErrTooLarge) {
		err = &codecError{p.codec, err}
	}
	return out, err
}

func (p compressed) gunzip(dst []byte) ([]byte, error) {
	r := gzipReaders.Get().(*gzip.Reader)
	defer gzipReaders.Put(r)
	src := bytes.NewReader(p.data)
	defer src.Reset(nil) // the pool must not keep the batch
	if err := r.Reset(src); err != nil {
		return nil, err
	}
	r.Multistream(!p.strict) // librdkafka reads one member
	out, err := readAll(dst, r)
	for err == nil && p.looseFraming && r.Reset(src) == nil {
		r.Multistream(false)
		out, err = readAll(out, r)
	}
	if err == nil && p.strict && !p.looseFraming && src.Len() > 0 {
		err = errTrailing
	}
	return out, err
}

func (p compressed) unlz4(dst []byte) ([]byte, error) {
	var size uint64
	if p.strict {
		end, stated, err := scanLZ4Frame(p.data)
		switch {
		case err != nil:
			return nil, err
		case p.looseFraming:
			p.data = p.data[:end]
		case end < len(p.data):
			return nil, errTrailing
		default:
			size = stated
		}
	}
	r := lz4Readers.Get().(*lz4.Reader)
	defer lz4Readers.Put(r)
	defer r.Reset(nil)
	r.Reset(bytes.NewReader(p.data))
	out, err := readAll(dst, r)
	if err == nil && size != 0 && size != uint64(len(out)) {
		err = errors.New("the frame states a wrong content size")
	}
	return out, err
}

// scanLZ4Frame checks that src begins with a frame that Kafka's Java client can read: independent
// blocks and no dictionary. It returns the frame's end and its stated content size, or 0 for none.
func scanLZ4Frame(src []byte) (end int, size uint64, err error) {
	const (
		magic                                       = 0x184D2204
		version1, independent                       = 0x40, 0x20
		blockChecksums, hasSize, hasContentChecksum = 0x10, 0x08, 0x04
	)
	le := binary.LittleEndian
	if len(src) < 7 || le.Uint32(src) != magic {
		return 0, 0, errors.New("not a standard frame")
	}
	flags, at := src[4], int64(7)
	if flags&^(blockChecksums|hasSize|hasContentChecksum) != version1|independent || src[5]&^0x70 != 0 {
		return 0, 0, errors.New("the frame has linked blocks, a dictionary or reserved bits")
	}
	if flags&hasSize != 0 {
		if at += 8; len(src) < int(at) {
			return 0, 0, io.ErrUnexpectedEOF
		}
		size = le.Uint64(src[6:])
	}
	for {
		if at+4 > int64(len(src)) {
			return 0, 0, io.ErrUnexpectedEOF
		}
		block := le.Uint32(src[at:])
		if at += 4; block == 0 {
			break
		}
		if block &^= 1 << 31; block == 0 { // the high bit means not compressed
			return 0, 0, errors.New("the frame has an empty block")
		}
		at += int64(block)
		if flags&blockChecksums != 0 {
			at += 4
		}
	}
	if flags&hasContentChecksum != 0 {
		at += 4
	}
	if at > int64(len(src)) {
		return 0, 0, io.ErrUnexpectedEOF
	}
	return int(at), size, nil
}

func (p compressed) unzstd(dst []byte) ([]byte, error) {
	d := zstdReaders.Get().(*zstd.Decoder)
	defer zstdReaders.Put(d)
	out, err := d.DecodeAll(p.data, dst)
	if errors.Is(err, zstd.ErrDecoderSizeExceeded) || errors.Is(err, zstd.ErrWindowSizeExceeded) || len(out) > cap(dst) {
		return nil, ErrTooLarge
	}
	if len(out) > 0 && &out[0] != &dst[:1][0] { // the decoder reallocates when dst has little spare capacity
		out = append(dst, out...)
	}
	return out, err
}

// readAll appends all of r to dst. It returns ErrTooLarge instead of growing dst.
func readAll(dst []byte, r io.Reader) ([]byte, error) {
	for {
		room := dst[len(dst):cap(dst)]
		full := len(room) == 0
		if full {
			room = make([]byte, 1)
		}
		n, err := r.Read(room)
		if full && n > 0 {
			return nil, ErrTooLarge
		}
		dst = dst[:len(dst)+n]
		if err == io.EOF {
			return dst, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// xerialMagic begins snappy data in the Java client's framing, where length-prefixed blocks follow a
// header. Other clients send one bare block.
var xerialMagic = []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0}

const xerialHeaderLen = 16 // magic, version, compatible version

func (p compressed) unsnappy(dst []byte) (_ []byte, err error) {
	src := p.data
	if !bytes.HasPrefix(src, xerialMagic) {
		return p.unsnappyBlock(dst, src)
	}
	if len(src) < xerialHeaderLen {
		return nil, io.ErrUnexpectedEOF
	}
	if version := int32(binary.BigEndian.Uint32(src[len(xerialMagic):])); p.strict && version < 1 {
		return nil, fmt.Errorf("stream version %d", version)
	}
	for src = src[xerialHeaderLen:]; len(src) > 0; {
		if p.looseFraming && bytes.HasPrefix(src, xerialHeader) { // the next stream
			src = src[xerialHeaderLen:]
			continue
		}
		if len(src) < 4 {
			return nil, io.ErrUnexpectedEOF
		}
		n := int64(binary.BigEndian.Uint32(src))
		if src = src[4:]; n > int64(len(src)) {
			return nil, io.ErrUnexpectedEOF
		}
		if dst, err = p.unsnappyBlock(dst, src[:n]); err != nil {
			return nil, err
		}
		src = src[n:]
	}
	return dst, nil
}

// unsnappyBlock appends one decoded block to dst.
func (p compressed) unsnappyBlock(dst, block []byte) ([]byte, error) {
	n, err := snappy.DecodedLen(block)
	switch {
	case err != nil:
		return nil, err
	case n > 64*len(block): // a copy of 64 bytes takes three, so the length is false
		return nil, snappy.ErrCorrupt
	case n > cap(dst)-len(dst):
		return nil, ErrTooLarge
	}
	decode := snappy.Decode // which also reads the S2 extensions
	if p.strict {
		decode = snappy.DecodeStrict
	}
	if _, err := decode(dst[len(dst):len(dst)+n], block); err != nil {
		return nil, err
	}
	return dst[:len(dst)+n], nil
}
