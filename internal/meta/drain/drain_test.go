package drain

import (
	"fmt"
	"testing"

	"ottla/protocol/config"
)

func TestNodeIDsAreReadAsNumbers(t *testing.T) {
	v := config.Values{DynamicDefault: map[string]string{
		"ottla.drained": "4", "ottla.decommissioned": "1, 02,4294967299",
	}}
	if got := fmt.Sprint(Drained(v), Decommissioned(v)); got != "[4] [1 2]" {
		t.Errorf("the drained and the decommissioned nodes are %s", got)
	}
}
