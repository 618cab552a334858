package bootstrap

import (
	"errors"
	"testing"

	"ottla/protocol"
)

func emptyNode(directory byte) protocol.Node {
	return protocol.Node{ID: protocol.NoBroker, Directory: protocol.DirectoryID{directory}, Roles: protocol.RoleController}
}

func TestOnlyTheFirstNodeOfACompleteListBootstraps(t *testing.T) {
	at := func(directory byte) Answer { return Answer{Reached: true, Node: emptyNode(directory)} }
	member := Answer{Reached: true, ClusterID: "c", Node: protocol.Node{ID: 2, Directory: protocol.DirectoryID{9}}}
	for name, c := range map[string]struct {
		answers []Answer
		want    error
	}{
		"all answer":                    {[]Answer{at(2), at(3), at(4)}, nil},
		"it cannot dial its address":    {[]Answer{{Own: true}, at(3), at(4)}, nil},
		"a list of itself":              {[]Answer{at(2)}, nil},
		"another has a lower id":        {[]Answer{at(1), at(2), at(3)}, errNotFirst},
		"one is late":                   {[]Answer{at(2), at(3), {}}, errNotAllEmpty},
		"two addresses of one node":     {[]Answer{at(2), at(3), at(3)}, errNotAllEmpty},
		"one has data":                  {[]Answer{at(2), at(3), member}, errNotAllEmpty},
		"unlisted, and one is late":     {[]Answer{at(3), at(4), {}}, errNotAllEmpty},
		"unlisted":                      {[]Answer{at(3), at(4), at(5)}, ErrNotListed},
		"one name that does not answer": {[]Answer{{}}, errNotAllEmpty},
		"another node has its address":  {[]Answer{{Own: true, Reached: true, Node: emptyNode(3)}}, ErrNotListed},
	} {
		if _, err := Founders(emptyNode(2), len(c.answers), c.answers); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

func TestWhatAClaimDoes(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Standing, *Claim)
		want   Verdict
	}{
		"proved":                    {func(_ *Standing, c *Claim) { c.Proved = true }, RefuseWrites},
		"proved, another id":        {func(_ *Standing, c *Claim) { c.Proved, c.Node = true, 3 }, Alarm},
		"proved, another id, new":   {func(s *Standing, c *Claim) { c.Proved, c.Node, s.New = true, 3, true }, RefuseWrites},
		"proved, a grown cluster":   {func(s *Standing, c *Claim) { c.Proved, s.Alone = true, false }, Alarm},
		"proved, at a seed":         {func(_ *Standing, c *Claim) { c.Proved, c.AtAddress = true, false }, Alarm},
		"a replaced disk":           {func(s *Standing, c *Claim) { c.Proved, c.ClusterID, s.Alone = true, "own", false }, Ignore},
		"unproved, in service":      {func(*Standing, *Claim) {}, Alarm},
		"unproved, another id":      {func(_ *Standing, c *Claim) { c.Node = 3 }, Ignore},
		"a replaced disk, alone":    {func(_ *Standing, c *Claim) { c.Proved, c.ClusterID = true, "own" }, Ignore},
		"unproved, new":             {func(s *Standing, _ *Claim) { s.New = true }, RefuseWrites},
		"unproved, unused":          {func(s *Standing, _ *Claim) { s.Unused = true }, RefuseWrites},
		"unproved, given a secret":  {func(s *Standing, _ *Claim) { s.New, s.GeneratedSecret = true, false }, Ignore},
		"unproved, no credentials":  {func(s *Standing, c *Claim) { s.New, c.Privileged = true, false }, Ignore},
		"unproved, another address": {func(s *Standing, c *Claim) { s.New, c.AtAddress = true, false }, Ignore},
		"unproved, a grown cluster": {func(s *Standing, _ *Claim) { s.New, s.Alone = true, false }, Alarm},
	} {
		s := Standing{ClusterID: "own", Node: 1, Alone: true, GeneratedSecret: true}
		claim := Claim{ClusterID: "other", Node: 1, AtAddress: true, Privileged: true}
		if c.change(&s, &claim); Judge(s, claim) != c.want {
			t.Errorf("%s: verdict %d, want %d", name, Judge(s, claim), c.want)
		}
	}
}
