package image

// Teams, groups of users and what teams use are internal configs; see record/FORMAT.md. The same resources can have
// the owners of a consumer group of that name, so readers skip the values that are not theirs.

import (
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/record"
	"ottla/internal/base/phrase"
	"ottla/internal/meta/team"
	"ottla/protocol"
)

const (
	teamsResource      = "/teams"
	userGroupsResource = "/user.groups"
	// The resources that begin with teamUsageResources change all the time, and are in no Delta.
	teamUsageResources = "/teams."
	teamBytesResources = teamUsageResources + "bytes/" // and a team's name
	lastUseResources   = teamUsageResources + "used/"  // and the first byte of a topic's id, which keeps each small

	lastUseFormat = "%d %d"
)

// Teams returns the teams and the listed groups of users. Images share the same pointer until one of those changes.
func (i *Image) Teams() *team.Directory { return i.teams }

// KnowsGroups reports whether every node can receive a principal with groups.
func (i *Image) KnowsGroups() bool { return i.MetadataLevel() >= record.LevelOfTeams }

// TeamOf returns the team of a topic, also of one in the trash, or nil.
func (i *Image) TeamOf(t *Topic) *team.Team {
	if t.Trashed != nil {
		return i.teams.OfTopic(t.Trashed.Name)
	}
	return i.teams.OfTopic(t.Name)
}

// TeamTopics yields each topic that has a team, with those in the trash, in no order.
func (i *Image) TeamTopics() iter.Seq2[*team.Team, *Topic] {
	return func(yield func(*team.Team, *Topic) bool) {
		for _, t := range i.topics.all() {
			if of := i.TeamOf(t); of != nil && !yield(of, t) {
				return
			}
		}
	}
}

// TeamSize counts the topics of a team.
type TeamSize struct {
	Topics, Partitions int // without the trash
	TrashedPartitions  int
}

// TeamSizes returns a new entry for every team.
func (i *Image) TeamSizes() map[*team.Team]*TeamSize {
	sizes := map[*team.Team]*TeamSize{}
	for _, t := range i.teams.Teams() {
		sizes[t] = new(TeamSize)
	}
	for of, t := range i.TeamTopics() {
		if size := sizes[of]; t.Trashed == nil {
			size.Topics++
			size.Partitions += len(t.Partitions)
		} else {
			size.TrashedPartitions += len(t.Partitions)
		}
	}
	return sizes
}

// TeamBytes is what a team stores, as the brokers that are not fenced have last reported it.
func (i *Image) TeamBytes(name string) int64 { return i.teamBytes[name] }

// CheckTeamHasSpace returns POLICY_VIOLATION if a team, which may be nil, has reached its limit of bytes.
func (i *Image) CheckTeamHasSpace(t *team.Team) error {
	if t == nil || !t.IsFull(i.teamBytes[t.Name]) {
		return nil
	}
	return protocol.Errorf(kerr.PolicyViolation, "Team %s has reached its limit of %s. Trim or delete topics, purge "+
		"its trash, or have --max-bytes of the team raised.", t.Name, phrase.Size(t.MaxBytes))
}

// ReportedTeamBytes is one broker's part of TeamBytes. A part from a time with other fenced brokers is 0, because with
// it some bytes could count twice. It has to be replaced even by 0, or it would count again when that time returns.
func (i *Image) ReportedTeamBytes(name string, broker protocol.BrokerID) (bytes int64, mustBeReplaced bool) {
	part, fenced, _ := strings.Cut(i.Config(internalScope, teamBytesResources+name)[brokerKey(broker)], " ")
	bytes, _ = strconv.ParseInt(part, 10, 64) // or 0
	if fenced != i.fencedBrokers {
		return 0, bytes > 0
	}
	return bytes, false
}

// FencedBrokers returns the value for team.Usage.Fenced. It is empty in a cluster without teams.
func (i *Image) FencedBrokers() string { return i.fencedBrokers }

func brokerKey(id protocol.BrokerID) string { return strconv.Itoa(int(id)) }

// TeamBytesRecords returns the records that set ReportedTeamBytes.
func (i *Image) TeamBytesRecords(name string, u *team.Usage) []*record.Record {
	value := strings.TrimSpace(fmt.Sprintf("%d %s", u.Bytes[name], u.Fenced))
	return i.ownerRecords(teamBytesResources+name, brokerKey(u.Broker), value)
}

func lastUseResource(id protocol.TopicID) string { return lastUseResources + strconv.Itoa(int(id[0])) }

// LastUse returns when a team's topic was last written and read.
func (i *Image) LastUse(id protocol.TopicID) (use team.LastUse) {
	stored := i.Config(internalScope, lastUseResource(id))[id.String()]
	if _, err := fmt.Sscanf(stored, lastUseFormat, &use.WrittenMs, &use.ReadMs); err != nil {
		return team.LastUse{}
	}
	return use
}

// LastUseRecords returns the records that set LastUse.
func (i *Image) LastUseRecords(id protocol.TopicID, use team.LastUse) []*record.Record {
	value := ""
	if use != (team.LastUse{}) {
		value = fmt.Sprintf(lastUseFormat, use.WrittenMs, use.ReadMs)
	}
	return i.ownerRecords(lastUseResource(id), id.String(), value)
}

// TeamRecords returns the records that store a normalized team, or delete the team of a name if t is nil.
func (i *Image) TeamRecords(name string, t *team.Team) []*record.Record {
	if t != nil {
		return i.ownerRecords(teamsResource, name, toJSON(t))
	}
	records := i.ownerRecords(teamsResource, name, "")
	for _, broker := range sortedKeys(i.Config(internalScope, teamBytesResources+name)) {
		records = append(records, i.ownerRecords(teamBytesResources+name, broker, "")...)
	}
	return records
}

// UserGroupRecords returns the records that set the sorted members of a group.
func (i *Image) UserGroupRecords(g team.Group) []*record.Record {
	value := ""
	if len(g.Members) > 0 {
		value = toJSON(g)
	}
	return i.ownerRecords(userGroupsResource, protocol.GroupType+":"+g.Name, value)
}

func toJSON(v any) string {
	text, _ := json.Marshal(v) // strings and numbers always encode
	return string(text)
}

func (r resource) isTeamUsage() bool {
	return r.scope == internalScope && strings.HasPrefix(r.name, teamUsageResources)
}

// indexTeams derives Teams and TeamBytes, unless what they come from is unchanged.
func (e *editor) indexTeams() {
	next := e.next
	next.teams, next.teamBytes, next.fencedBrokers = e.old.teams, e.old.teamBytes, e.old.fencedBrokers
	_, teamsChanged := e.ownedConfigs[resource{internalScope, teamsResource}]
	_, groupsChanged := e.ownedConfigs[resource{internalScope, userGroupsResource}]
	if teamsChanged || groupsChanged {
		next.teams = team.NewDirectory(e.readTeams(), e.readUserGroups())
	}
	bytesChanged := teamsChanged || e.touchedBrokers != nil
	for r := range e.ownedConfigs {
		bytesChanged = bytesChanged || strings.HasPrefix(r.name, teamBytesResources)
	}
	if !bytesChanged {
		return
	}
	next.teamBytes, next.fencedBrokers = nil, ""
	if len(next.teams.Teams()) > 0 {
		next.sumTeamBytes()
	}
}

func (i *Image) sumTeamBytes() {
	var serving []protocol.BrokerID
	var fenced []string
	for _, b := range i.brokers {
		if b.Fenced {
			fenced = append(fenced, brokerKey(b.ID))
		} else {
			serving = append(serving, b.ID)
		}
	}
	slices.Sort(fenced)
	i.teamBytes, i.fencedBrokers = map[string]int64{}, strings.Join(fenced, ",")
	for _, t := range i.teams.Teams() {
		for _, id := range serving {
			bytes, _ := i.ReportedTeamBytes(t.Name, id)
			i.teamBytes[t.Name] += bytes
		}
	}
}

// readTeams parses only the teams that have changed.
func (e *editor) readTeams() (teams []*team.Team) {
	before := e.old.Config(internalScope, teamsResource)
	for name, text := range e.next.Config(internalScope, teamsResource) {
		t := e.old.teams.Team(name)
		if isTeam := !strings.Contains(name, "."); isTeam && text != before[name] {
			t = new(team.Team)
			if err := json.Unmarshal([]byte(text), t); err != nil {
				e.bug("team %s is malformed: %v", name, err)
			}
		}
		if t != nil {
			teams = append(teams, t)
		}
	}
	return teams
}

// readUserGroups parses only the groups that have changed.
func (e *editor) readUserGroups() (groups []team.Group) {
	before := e.old.Config(internalScope, userGroupsResource)
	for key, text := range e.next.Config(internalScope, userGroupsResource) {
		name, isGroup := strings.CutPrefix(key, protocol.GroupType+":")
		g := team.Group{Name: name}
		if text == before[key] {
			g.Members = e.old.teams.Members(name)
		} else if isGroup && json.Unmarshal([]byte(text), &g) != nil {
			e.bug("user group %s is malformed", name)
		}
		if isGroup {
			groups = append(groups, g)
		}
	}
	return groups
}

// teamDigest begins the ACLDigest of a topic that has a team.
func teamDigest(t *team.Team) string {
	if t == nil {
		return ""
	}
	return fmt.Sprintf("%s/%d/", t.Name, t.CreatedMs)
}

// TeamAtDeletion returns the team of a topic in the trash, if it had the same team when it was deleted.
func (i *Image) TeamAtDeletion(t *Trashed) *team.Team {
	if of := i.teams.OfTopic(t.Name); of != nil && strings.HasPrefix(t.ACLDigest, teamDigest(of)) {
		return of
	}
	return nil
}
