package restore

import "testing"

func TestADrillTakesNoPortThatMayBeAnOriginalBrokers(t *testing.T) {
	for listen, want := range map[string]bool{
		"kafka-1:9092": true, ":9092": true, "[::]:9092": true, "127.0.0.1:9092": true, "localhost:9092": true,
		":19092": false, "localhost:92": false, "10.0.0.7:9092": true,
	} {
		if got := mayServe(listen, "kafka-1:9092"); got != want {
			t.Errorf("%s: got %v, want %v", listen, got, want)
		}
	}
	if mayServe("10.0.0.7:9092", "10.0.0.5:9092") || !mayServe("[fd00::5]:9092", "[fd00::5]:9092") {
		t.Error("two IP addresses are not compared")
	}
}
