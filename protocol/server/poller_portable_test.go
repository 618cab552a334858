//go:build !linux || portable

package server

import "testing"

type alwaysPatient struct{}

func (alwaysPatient) Batchable(int16) bool { return true }
func (alwaysPatient) BatchingActive() bool { return true }
func (alwaysPatient) BatchDispatched()     {}

func TestPatientConnectionsAreAnsweredWithoutALobby(t *testing.T) {
	f := startTCP(t, Options{Dispatcher: dispatcherFunc(echo), ReadBatching: alwaysPatient{}, BatchablePause: 1})
	c := f.dial()
	for i := range int32(4 * batchableRun) {
		send(t, c, request(keyEcho, i, "ping"))
		wantReply(t, c, i, "ping")
	}
	f.shutdown()
	wantClosed(t, c)
}
