package kafkacmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/output"
)

// input turns lines into records that a topic takes.
type input struct {
	topic       string
	lines       textio.Options
	parse       lineParser
	json        bool
	warnings    *inputWarnings
	fromLine    int64
	skipInvalid bool
	keepBlank   bool
	partitions  int32 // of the topic; 0: not known yet
	limit       sizeLimit
	compressor  kgo.Compressor // if set, limit applies to a record after compression
	keepBytes   int64          // bounds checked
	checked     *checkedLines  // nil unless the source is a file
}

// sizeLimit is the largest batch, and how to raise it.
type sizeLimit struct {
	bytes  int
	remedy string
}

func (p *produceFlags) input(topic string) (*input, error) {
	encoding, err := textio.ParseEncoding(p.encoding)
	if err != nil {
		return nil, fmt.Errorf("--encoding %q: %w", p.encoding, err)
	}
	parse, err := p.parser()
	if err != nil {
		return nil, err
	}
	in := &input{
		topic: topic, parse: parse, fromLine: p.fromLine, skipInvalid: p.skipInvalid, json: p.format == "json", warnings: &p.warnings,
		lines:     textio.Options{Encoding: encoding, Raw: p.raw, MaxLine: MaxLine},
		keepBlank: p.raw,
		keepBytes: p.keepBytes(),
	}
	if p.compression != "none" && p.batchBytes == 0 && !p.skipInvalid {
		in.compressor, err = kgo.DefaultCompressor(codecs[p.compression])
	}
	return in, err
}

// inputLine has a record, or says why it has none, or is blank.
type inputLine struct {
	number  int64
	record  *kgo.Record
	invalid error
}

// each calls f for the lines from a number on, until it returns an error.
func (in *input) each(ctx context.Context, source io.Reader, from int64, f func(inputLine) error) error {
	next := textio.NewLines(source, in.lines).Next
	if in.json {
		next = newJSONSplitter(source, in.lines).Next
	}
	for ctx.Err() == nil {
		line, err := next()
		_, tooLong := errors.AsType[*textio.LongLineError](err)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case tooLong:
			return exitcode.With(exitcode.Usage, fmt.Errorf("%w, which is more than any max.message.bytes allows", err))
		case err != nil:
			return fmt.Errorf("read: %w", err)
		case line.Number < from:
			continue
		}
		if in.json && isBinaryFromKcat(line) {
			line.Invalid = nil
		}
		in.warnings.line = line.Number
		l := inputLine{number: line.Number}
		if l.record, err = in.record(line); err != nil {
			l.record, l.invalid = nil, fmt.Errorf("line %d: %w", line.Number, err)
		}
		if _, ok := errors.AsType[registryError](l.invalid); ok {
			return l.invalid
		}
		if err := f(l); err != nil {
			return err
		}
	}
	return errInterrupted
}

// isBinaryFromKcat reports whether a line is no text only because kcat has printed a record's bytes as they are.
func isBinaryFromKcat(line textio.Line) bool {
	if line.Invalid == nil || line.Converted || errors.Is(line.Invalid, textio.ErrCarriageReturns) {
		return false
	}
	return kcatRecord.Match(line.Text)
}

var errInterrupted = errors.New("interrupted")

// record returns nil for a blank line.
func (in *input) record(line textio.Line) (*kgo.Record, error) {
	if errors.Is(line.Invalid, errUnclosedArray) || errors.Is(line.Invalid, errLongRecord) {
		return nil, line.Invalid
	}
	if errors.Is(line.Invalid, textio.ErrCarriageReturns) {
		return nil, fmt.Errorf("%w, or keep the bytes with --raw", line.Invalid)
	}
	if line.Invalid != nil {
		return nil, fmt.Errorf("%w; name the encoding, as in --encoding windows-1252 or utf-16le, or keep the bytes with --raw", line.Invalid)
	}
	if !in.keepBlank && len(bytes.Trim(line.Text, " \t")) == 0 {
		return nil, nil
	}
	r, err := in.parse(line.Text)
	switch {
	case err != nil:
		return nil, err
	case in.partitions > 0 && r.Partition >= in.partitions:
		return nil, fmt.Errorf("partition %d: topic %q has %s, from 0", r.Partition, in.topic, output.Plural(in.partitions, "partition", "partitions"))
	case batchSize(r) > in.limit.bytes && !in.fitsCompressed(r):
		return nil, fmt.Errorf("the record needs %d bytes, and at most %d are allowed; %s", batchSize(r), in.limit.bytes, in.limit.remedy)
	}
	r.Topic = in.topic
	return r, nil
}

// fitsCompressed reports whether compression brings a record's content within the limit.
func (in *input) fitsCompressed(r *kgo.Record) bool {
	if in.compressor == nil || batchSize(r) > standardBatchBytes {
		return false
	}
	content := slices.Concat(r.Key, r.Value)
	for _, h := range r.Headers {
		content = append(append(content, h.Key...), h.Value...)
	}
	packed, _ := in.compressor.Compress(new(bytes.Buffer), content)
	return len(packed) <= in.limit.bytes
}

// batchSize is the uncompressed size of a batch that holds only r, as the client counts it.
func batchSize(r *kgo.Record) int {
	const batchHeader, recordHeader = 65, 3
	field := func(n int) int { return kbin.VarintLen(int32(n)) + n }
	size := recordHeader + field(len(r.Key)) + field(len(r.Value)) + kbin.VarintLen(int32(len(r.Headers)))
	for _, h := range r.Headers {
		size += field(len(h.Key)) + field(len(h.Value))
	}
	return batchHeader + field(size)
}
