package image

import (
	"testing"

	"ottla/protocol"
)

func TestMinISRCountsNeitherCopiesNorTheSurplusOfAReassignment(t *testing.T) {
	for name, c := range map[string]struct{ replicas, copying, removing, configured, want int }{
		"one replica":               {replicas: 1, want: 1},
		"two replicas":              {replicas: 2, want: 1},
		"three replicas":            {replicas: 3, want: 2},
		"five replicas":             {replicas: 5, want: 2},
		"growing to three":          {replicas: 3, copying: 1, want: 1},
		"moving one of three":       {replicas: 4, copying: 1, removing: 1, want: 2},
		"moving both of two":        {replicas: 4, copying: 1, removing: 2, want: 1},
		"shrinking to two":          {replicas: 3, removing: 1, want: 1},
		"set to 1":                  {replicas: 3, configured: 1, want: 1},
		"set to 2, of two":          {replicas: 2, configured: 2, want: 2},
		"set to 3, beside one copy": {replicas: 3, copying: 1, configured: 3, want: 2},
	} {
		p := Partition{Replicas: make([]protocol.BrokerID, c.replicas), Directories: make([]protocol.DirectoryID, c.replicas)}
		for n := range c.copying {
			p.Directories[n] = Copying
		}
		if c.removing > 0 {
			p.Reassignment = &Reassignment{Removing: p.Replicas[:c.removing]}
		}
		if got := p.MinISR(c.configured); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}
