//go:build !linux || portable

package server

import "testing"

type alwaysPatient struct{}

func (alwaysPatient) Patient(int16) bool { return true }
func (alwaysPatient) Worthwhile() bool   { return true }
func (alwaysPatient) Gathered()          {}

func TestPatientConnectionsAreAnsweredWithoutALobby(t *testing.T) {
	f := startTCP(t, Options{Dispatcher: dispatcherFunc(echo), Patience: alwaysPatient{}, PatientPause: 1})
	c := f.dial()
	for i := range int32(4 * patientCalls) {
		send(t, c, request(keyEcho, i, "ping"))
		wantReply(t, c, i, "ping")
	}
	f.shutdown()
	wantClosed(t, c)
}
