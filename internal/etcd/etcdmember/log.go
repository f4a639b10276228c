package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// servingEnded is logged for each of etcd's listeners, also when they are closed on purpose.
const servingEnded = "setting up serving from embedded etcd failed."

// bridge passes etcd's log on: errors as warnings, since etcd mends most of them
// itself, all else at debug level.
type bridge struct {
	log    *slog.Logger
	fields []zapcore.Field
}

// ErrFatal is an error after which etcd cannot continue, and ends the process.
var ErrFatal = errors.New("the embedded etcd has failed")

// NewLog returns a logger for an etcd in this process. onFatal may be nil. It gets an ErrFatal, and should end
// the process with that message. If it does not, the message goes to standard error before the exit.
func NewLog(log *slog.Logger, onFatal func(error)) *zap.Logger {
	return zap.New(&bridge{log: log}, zap.WithPanicHook(onPanic{}), zap.WithFatalHook(fatalHook(onFatal)))
}

type fatalHook func(error)

// OnWrite does not return, because etcd would continue after its error.
func (onFatal fatalHook) OnWrite(e *zapcore.CheckedEntry, fields []zapcore.Field) {
	var err error = fatalError{text: reason(e, fields), cause: causeOf(fields)}
	if onFatal != nil {
		onFatal(err)
	}
	time.AfterFunc(2*time.Second, func() { os.Exit(1) }) // standard error may block
	fmt.Fprintln(os.Stderr, "raftsman:", err)
	os.Exit(1)
}

// fatalError is an ErrFatal that also wraps etcd's own error, whose text may have been redacted.
type fatalError struct {
	text  string
	cause error
}

func (e fatalError) Error() string        { return ErrFatal.Error() + ": " + e.text }
func (e fatalError) Is(target error) bool { return target == ErrFatal }
func (e fatalError) Unwrap() error        { return e.cause }

func causeOf(fields []zapcore.Field) error {
	for _, f := range fields {
		if err, ok := f.Interface.(error); ok {
			return err
		}
	}
	return nil
}

// reason repeats an entry's message with its error, because the log may not be written before the process ends.
func reason(e *zapcore.CheckedEntry, fields []zapcore.Field) string {
	if cause, ok := redacted(fields)["error"]; ok {
		return fmt.Sprintf("%s: %v", e.Message, cause)
	}
	return e.Message
}

// onPanic follows what etcd says before it panics.
type onPanic struct{}

// OnWrite panics, as it is meant, but for a member that was asked how it is just when it
// had been removed (IsLocalMemberLearner): that ends the request, and the member ends in
// order by itself.
func (onPanic) OnWrite(e *zapcore.CheckedEntry, fields []zapcore.Field) {
	if e.Message == "failed to find local ID in cluster members" {
		runtime.Goexit()
	}
	panic(reason(e, fields))
}

func levelOf(l zapcore.Level) slog.Level {
	switch {
	case l > zapcore.ErrorLevel:
		return slog.LevelError
	case l == zapcore.ErrorLevel:
		return slog.LevelWarn
	}
	return slog.LevelDebug
}

func (b *bridge) Enabled(l zapcore.Level) bool {
	return b.log.Enabled(context.Background(), levelOf(l))
}

func (b *bridge) With(fields []zapcore.Field) zapcore.Core {
	return &bridge{b.log, append(b.fields[:len(b.fields):len(b.fields)], fields...)}
}

func (b *bridge) Check(e zapcore.Entry, ce *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if b.Enabled(e.Level) {
		return ce.AddCore(e, b)
	}
	return ce
}

func redacted(fields []zapcore.Field) map[string]any {
	enc := zapcore.NewMapObjectEncoder()
	for _, f := range fields {
		f.AddTo(enc)
	}
	for name, field := range enc.Fields {
		// etcd quotes whole requests and responses, and the values of users hold SCRAM verifiers.
		if strings.Contains(fmt.Sprint(field), `value:"`) {
			enc.Fields[name] = "***"
		}
	}
	return enc.Fields
}

func (b *bridge) Write(e zapcore.Entry, fields []zapcore.Field) error {
	level, all := levelOf(e.Level), redacted(slices.Concat(b.fields, fields))
	if cause, _ := all["error"].(string); e.Message == servingEnded && strings.Contains(cause, "closed") {
		level = slog.LevelDebug
	}
	b.log.Log(context.Background(), level, "etcd: "+e.Message, "fields", all)
	return nil
}

func (*bridge) Sync() error { return nil }
