package etcdmember

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// servingEnded is logged for each of etcd's listeners, also when they are closed on purpose.
const servingEnded = "setting up serving from embedded etcd failed."

// bridge passes etcd's log on: errors as warnings, since etcd mends most of them
// itself, all else at debug level. After a fatal one zap ends the process.
type bridge struct {
	log    *slog.Logger
	fields []zapcore.Field
}

func newEtcdLog(log *slog.Logger) *zap.Logger {
	return zap.New(&bridge{log: log}, zap.WithPanicHook(onPanic{}))
}

// onPanic follows what etcd says before it panics.
type onPanic struct{}

// OnWrite panics, as it is meant, but for a member that was asked how it is just when it
// had been removed (IsLocalMemberLearner): that ends the request, and the member ends in
// order by itself.
func (onPanic) OnWrite(e *zapcore.CheckedEntry, _ []zapcore.Field) {
	if e.Message == "failed to find local ID in cluster members" {
		runtime.Goexit()
	}
	panic(e.Message)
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

func (b *bridge) Write(e zapcore.Entry, fields []zapcore.Field) error {
	enc := zapcore.NewMapObjectEncoder()
	for _, f := range append(b.fields[:len(b.fields):len(b.fields)], fields...) {
		f.AddTo(enc)
	}
	for name, field := range enc.Fields {
		// etcd quotes whole requests and responses, and the values of users hold SCRAM verifiers.
		if strings.Contains(fmt.Sprint(field), `value:"`) {
			enc.Fields[name] = "***"
		}
	}
	level := levelOf(e.Level)
	if cause, _ := enc.Fields["error"].(string); e.Message == servingEnded && strings.Contains(cause, "closed") {
		level = slog.LevelDebug
	}
	b.log.Log(context.Background(), level, "etcd: "+e.Message, "fields", enc.Fields)
	return nil
}

func (*bridge) Sync() error { return nil }
