//go:build clients

package clients

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// awaitShares waits until kcats in a group are at rest: every partition of kcatTopic is owned by one of them, who has read it to its end, and all have as many.
func awaitShares(t *testing.T, what string, members []*member) {
	t.Helper()
	for began, look := time.Now(), time.Tick(20*time.Millisecond); !atRest(members); <-look {
		if time.Since(began) > patience {
			t.Errorf("%q has not come about:\n%s", what, members)
			return
		}
	}
}

func atRest(members []*member) bool {
	all := map[string]bool{}
	for _, m := range members {
		share := shareOf(m.String())
		if len(share)*len(members) != kcatPartitions {
			return false
		}
		for partition, read := range share {
			if !read {
				return false
			}
			all[partition] = true
		}
	}
	return len(all) == kcatPartitions
}

var (
	kcatPartition = regexp.MustCompile(kcatTopic + ` \[\d+\]`)
	kcatGiven     = regexp.MustCompile(`rebalanced.*(: assigned:|incremental assignment)`)
	kcatTaken     = regexp.MustCompile(`rebalanced.*(: revoked:|incremental revoke)`)
)

// shareOf is what a kcat that said this owns: partition → whether it has come to the end of it since it was given it.
func shareOf(said string) map[string]bool {
	share := map[string]bool{}
	for line := range strings.Lines(said) {
		for _, partition := range kcatPartition.FindAllString(line, -1) {
			_, owned := share[partition]
			switch {
			case kcatGiven.MatchString(line):
				share[partition] = false
			case kcatTaken.MatchString(line):
				delete(share, partition)
			case owned && strings.Contains(line, "Reached end"):
				share[partition] = true
			}
		}
	}
	return share
}
