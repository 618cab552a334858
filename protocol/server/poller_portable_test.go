//go:build !linux || portable

package server

import "testing"

type alwaysBatching struct{}

func (alwaysBatching) Batchable(int16) bool { return true }
func (alwaysBatching) BatchingActive() bool { return true }
func (alwaysBatching) BatchDispatched()     {}

func TestBatchableConnectionsAreAnsweredWithoutAPoller(t *testing.T) {
	f := startTCP(t, Options{Dispatcher: dispatcherFunc(echo), ReadBatching: alwaysBatching{}, BatchablePause: 1})
	c := f.dial()
	for i := range int32(4 * batchableRun) {
		send(t, c, request(keyEcho, i, "ping"))
		wantReply(t, c, i, "ping")
	}
	f.shutdown()
	wantClosed(t, c)
}
