package quorum

import (
	"fmt"
	"log/slog"

	"ottla/internal/base/marker"

	"go.etcd.io/raft/v3"
)

// raftLogger passes raft's messages to slog, its Info as Debug. Fatal and Panic are bugs, which nothing recovers from.
type raftLogger struct{ to *slog.Logger }

var _ raft.Logger = raftLogger{}

func (l raftLogger) Debug(v ...any)                 { l.to.Debug(fmt.Sprint(v...)) }
func (l raftLogger) Debugf(format string, v ...any) { l.to.Debug(fmt.Sprintf(format, v...)) }
func (l raftLogger) Info(v ...any)                  { l.to.Debug(fmt.Sprint(v...)) }
func (l raftLogger) Infof(format string, v ...any)  { l.to.Debug(fmt.Sprintf(format, v...)) }
func (l raftLogger) Warning(v ...any)               { l.to.Warn(fmt.Sprint(v...)) }
func (l raftLogger) Error(v ...any)                 { l.to.Error(fmt.Sprint(v...)) }
func (l raftLogger) Errorf(format string, v ...any) { l.to.Error(fmt.Sprintf(format, v...)) }
func (l raftLogger) Fatal(v ...any)                 { panic(fmt.Sprint(v...)) }
func (l raftLogger) Fatalf(format string, v ...any) { panic(fmt.Sprintf(format, v...)) }
func (l raftLogger) Panic(v ...any)                 { panic(fmt.Sprint(v...)) }
func (l raftLogger) Panicf(format string, v ...any) { panic(fmt.Sprintf(format, v...)) }

// Warningf is how raft reports that its leader has lost the majority.
func (l raftLogger) Warningf(f string, v ...any) {
	l.to.WarnContext(marker.Absence, fmt.Sprintf(f, v...))
}
