package image

import (
	"fmt"
	"hash/maphash"
	"maps"
	"slices"

	"ottla/controller/record"
	"ottla/internal/meta/iceberg/state"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/quota"
)

// Apply is the image after the raft entry at the given offset and term, whose records are rs, and what they changed. i stays as it is.
// It cannot fail on records that were decided against i: one that does not fit is a bug, on this node or where it was decided, and panics.
func (i *Image) Apply(at protocol.Offset, term protocol.Term, rs []*record.Record) (*Image, *Delta) {
	e := i.edit(at, term)
	for _, r := range rs {
		e.apply(r)
	}
	return e.end()
}

// ApplyList is Apply for records as the log holds them (record.Encode), one in memory at a time. Errors are those of record.Each.
func (i *Image) ApplyList(at protocol.Offset, term protocol.Term, list []byte) (*Image, *Delta, error) {
	e := i.edit(at, term)
	if err := record.Each(list, e.apply); err != nil {
		return nil, nil, err
	}
	next, delta := e.end()
	return next, delta, nil
}

func (i *Image) edit(at protocol.Offset, term protocol.Term) *editor {
	i = i.WithTrash()
	return &editor{
		old: i, at: at,
		next: &Image{contents: contents{
			term: term, offset: at, clusterID: i.clusterID, controller: i.controller, partitions: i.partitions,
			brokers: i.brokers, controllers: i.controllers, features: i.features, producers: i.producers, assigned: i.assigned, quotas: i.quotas,
			acls: i.acls, mirrors: i.mirrors, sealer: i.sealer, secretsOutdatedAt: i.secretsOutdatedAt,
		}},
		topics: edit(i.topics), byID: edit(i.byID), alike: edit(i.alike), configs: edit(i.configs),
		scram: edit(i.scram), tokens: edit(i.tokens), accessKeys: edit(i.accessKeys),
		tables: edit(i.tables), tableIDs: edit(i.tableIDs), returns: edit(i.returns),
	}
}

func (e *editor) end() (*Image, *Delta) {
	e.next.topics, e.next.byID, e.next.alike, e.next.configs = e.topics.table, e.byID.table, e.alike.table, e.configs.table
	e.next.scram, e.next.tokens, e.next.accessKeys = e.scram.table, e.tokens.table, e.accessKeys.table
	e.next.tables, e.next.tableIDs = e.tables.table, e.tableIDs.table
	e.next.returns = e.returns.table
	if e.topics.owned == nil { // no topic has changed, so the next reader need not sort them again
		e.next.byName.Store(e.old.byName.Load())
	}
	if !e.nameReleased && e.next.topics.count == e.old.topics.count {
		e.next.names.Store(e.old.names.Load())
	}
	if e.acls != nil {
		e.next.acls = e.acls.finish()
	}
	if e.mirrors != nil {
		e.next.mirrors = e.mirrors.finish()
	}
	if e.quotas != nil {
		e.next.quotas = e.quotas.Table()
	}
	e.indexTeams()
	e.indexTrash()
	return e.next, e.delta()
}

// editor is one Apply at work: the tables being changed, and who was touched.
type editor struct {
	old, next *Image
	at        protocol.Offset

	topics  tableEdit[string, *Topic]
	byID    tableEdit[protocol.TopicID, *Topic]
	alike   tableEdit[string, *Topic]
	configs tableEdit[resource, map[string]string]
	returns tableEdit[protocol.TopicID, returnSummary]
	quotas  *quota.Edit // nil: unchanged
	acls    *aclEdit    // nil: unchanged
	mirrors *mirrorEdit // nil: unchanged

	scram      tableEdit[scramKey, *ScramCredential]
	tokens     tableEdit[string, *DelegationToken]
	accessKeys tableEdit[string, *AccessKey]

	tables        tableEdit[protocol.TopicID, *state.Table]
	tableIDs      tableEdit[string, protocol.TopicID]
	touchedTables []protocol.TopicID

	ownedTopics        map[protocol.TopicID]*Topic // copies (or new ones) that only this editor has
	deletedTopics      []*Topic                    // as they were in old
	ownedConfigs       map[resource]map[string]string
	touchedBrokers     map[protocol.BrokerID]struct{}
	touchedControllers map[protocol.BrokerID]struct{}
	last               *Topic // the topic of the record before: partitions come in runs
	nameReleased       bool   // a topic was deleted or renamed
}

// apply keeps nothing of r but strings and pointers to scalars: it may be used again (record.Each).
func (e *editor) apply(r *record.Record) {
	r = e.openSecret(r)
	switch k := r.Kind.(type) {
	case *record.Record_Cluster:
		e.next.clusterID = k.Cluster.Id
	case *record.Record_ControllerChange:
		e.next.controller = protocol.BrokerID(k.ControllerChange.NodeId)
	case *record.Record_FeatureLevel:
		e.feature(k.FeatureLevel)
	case *record.Record_BrokerRegistration:
		e.register(k.BrokerRegistration)
	case *record.Record_BrokerFencing:
		e.fence(k.BrokerFencing)
	case *record.Record_BrokerUnregistration:
		e.unregister(k.BrokerUnregistration)
	case *record.Record_ControllerRegistration:
		e.registerController(k.ControllerRegistration)
	case *record.Record_ControllerUnregistration:
		e.unregisterController(k.ControllerUnregistration)
	case *record.Record_NodeAssignment:
		e.assign(k.NodeAssignment)
	case *record.Record_Topic:
		e.createTopic(k.Topic)
	case *record.Record_Partition:
		e.createPartition(k.Partition)
	case *record.Record_PartitionChange:
		e.changePartition(k.PartitionChange)
	case *record.Record_TopicChange:
		e.writable(k.TopicChange.TopicId).ReplicationChosen = k.TopicChange.ReplicationChosen
	case *record.Record_TopicRename:
		e.renameTopic(k.TopicRename)
	case *record.Record_TopicDeletion:
		e.deleteTopic(protocol.TopicID(k.TopicDeletion.TopicId))
	case *record.Record_Config:
		e.setConfig(k.Config)
	case *record.Record_ClientQuota:
		if e.quotas == nil {
			e.quotas = e.old.quotas.Edit()
		}
		e.quotas.Set(quotaEntity(k.ClientQuota), k.ClientQuota.Key, k.ClientQuota.Value)
	case *record.Record_AccessControlEntry:
		e.changeACL(k.AccessControlEntry)
	case *record.Record_ScramCredential:
		e.setScramCredential(k.ScramCredential)
	case *record.Record_ScramCredentialRemoval:
		e.removeScramCredential(k.ScramCredentialRemoval)
	case *record.Record_DelegationToken:
		e.setToken(k.DelegationToken)
	case *record.Record_DelegationTokenRemoval:
		e.removeToken(k.DelegationTokenRemoval)
	case *record.Record_AccessKey:
		e.setAccessKey(k.AccessKey)
	case *record.Record_AccessKeyRemoval:
		e.removeAccessKey(k.AccessKeyRemoval)
	case *record.Record_Mirror:
		e.setMirror(k.Mirror)
	case *record.Record_MirrorProperty:
		e.setMirrorProperty(k.MirrorProperty)
	case *record.Record_MirrorRemoval:
		e.removeMirror(k.MirrorRemoval)
	case *record.Record_MirrorTopic:
		e.setMirrorTopic(k.MirrorTopic)
	case *record.Record_MirrorPartition:
		e.setMirrorPartition(k.MirrorPartition)
	case *record.Record_MirrorEnd:
		e.addMirrorEnd(k.MirrorEnd)
	case *record.Record_Table:
		e.setTable(k.Table)
	case *record.Record_TableRemoval:
		e.removeTable(protocol.TopicID(k.TableRemoval.TopicId))
	case *record.Record_ProducerIds:
		e.next.producers = protocol.ProducerID(k.ProducerIds.Next)
	default:
		e.bug("record of unknown kind: %T", r.Kind)
	}
}

func (e *editor) bug(format string, args ...any) {
	panic(fmt.Sprintf("metadata image at offset %d: %s", e.at, fmt.Sprintf(format, args...)))
}

func (e *editor) feature(f *record.FeatureLevel) {
	m := maps.Clone(e.next.features)
	if m == nil {
		m = make(map[string]int16)
	}
	if f.Level == 0 {
		delete(m, f.Name)
	} else {
		m[f.Name] = int16(f.Level)
	}
	e.next.features = m
}

func (e *editor) setConfig(c *record.Config) {
	r := resource{config.Scope(c.ResourceType), c.ResourceName}
	if r == (resource{internalScope, restoreReturns}) {
		e.indexReturn(c)
	}
	m, owned := e.ownedConfigs[r]
	if !owned {
		if m = maps.Clone(e.configs.shard(r.hash())[r]); m == nil {
			m = make(map[string]string)
		}
		if e.ownedConfigs == nil {
			e.ownedConfigs = make(map[resource]map[string]string)
		}
		e.ownedConfigs[r] = m
	}
	if c.Value == nil {
		delete(m, c.Name)
	} else {
		m[c.Name] = *c.Value
	}
	if len(m) == 0 { // a resource without configs has no entry
		e.configs.remove(r.hash(), r)
		return
	}
	e.configs.set(r.hash(), r, m)
}

// ---- topics

func (e *editor) createTopic(k *record.Topic) {
	id := protocol.TopicID(k.Id)
	e.requireFreeName(k.Name)
	if was := e.byID.shard(hashID(id))[id]; was != nil {
		e.bug("cannot create topic %s: its id belongs to topic %s", k.Name, was.Name)
	}
	e.own(&Topic{
		Name: k.Name, ID: id, ReplicationChosen: k.ReplicationChosen, FromMirror: k.FromMirror,
		Trashed: trashedOf(k.Trashed),
	})
}

func (e *editor) requireFreeName(name string) {
	if was := e.topics.shard(maphash.String(seed, name))[name]; was != nil {
		e.bug("cannot create topic %s: it already exists with id %v", name, was.ID)
	}
}

func (e *editor) releaseName(name string) {
	e.nameReleased = true
	e.topics.remove(maphash.String(seed, name), name)
	if key, ok := AlikeName(name); ok {
		e.alike.remove(maphash.String(seed, key), key)
	}
}

// own puts a topic that only this editor has into the tables.
func (e *editor) own(t *Topic) {
	if e.ownedTopics == nil {
		e.ownedTopics = make(map[protocol.TopicID]*Topic)
	}
	e.ownedTopics[t.ID] = t
	e.topics.set(maphash.String(seed, t.Name), t.Name, t)
	e.byID.set(hashID(t.ID), t.ID, t)
	if key, ok := AlikeName(t.Name); ok {
		e.alike.set(maphash.String(seed, key), key, t)
	}
	e.last = t
}

// writable is the topic of that id, free to be changed.
func (e *editor) writable(id []byte) *Topic {
	if e.last != nil && string(e.last.ID[:]) == string(id) {
		return e.last
	}
	key := protocol.TopicID(id)
	if t := e.ownedTopics[key]; t != nil {
		e.last = t
		return t
	}
	t := e.byID.shard(hashID(key))[key]
	if t == nil {
		e.bug("no topic has the id %v", key)
	}
	copied := *t
	copied.Partitions = slices.Clip(slices.Clone(t.Partitions)) // with spare capacity, delta would copy them again
	e.own(&copied)
	return &copied
}

func (e *editor) createPartition(k *record.Partition) {
	t := e.writable(k.TopicId)
	if int(k.Partition) != len(t.Partitions) {
		e.bug("cannot create partition %d of topic %s, which has %d partitions", k.Partition, t.Name, len(t.Partitions))
	}
	p := Partition{
		Leader:         protocol.BrokerID(k.Leader),
		LeaderEpoch:    protocol.LeaderEpoch(k.LeaderEpoch),
		PartitionEpoch: protocol.PartitionEpoch(k.PartitionEpoch),
		Replicas:       brokerIDs(k.Replicas),
		ELR:            brokerIDs(k.Elr),
		LastKnownELR:   brokerIDs(k.LastKnownElr),
		Directories:    directoryIDs(k.Directories),
	}
	if p.ISR = p.Replicas; !slices.Equal(k.Isr, k.Replicas) {
		p.ISR = brokerIDs(k.Isr)
	}
	p.reassign(k.Adding, k.Removing, k.Unasked)
	t.Partitions = append(t.Partitions, p)
	e.next.partitions++
}

func (e *editor) changePartition(k *record.PartitionChange) {
	t := e.writable(k.TopicId)
	if int(k.Partition) >= len(t.Partitions) {
		e.bug("cannot change partition %d of topic %s, which has %d partitions", k.Partition, t.Name, len(t.Partitions))
	}
	p := &t.Partitions[k.Partition]
	p.PartitionEpoch++
	if k.Leader != nil {
		p.Leader = protocol.BrokerID(*k.Leader)
		p.LeaderEpoch++
	}
	if k.Replicas != nil {
		p.Replicas = brokerIDs(k.Replicas.Ids)
	}
	if k.Isr != nil {
		p.ISR = brokerIDs(k.Isr.Ids)
	}
	if k.Elr != nil {
		p.ELR = brokerIDs(k.Elr.Ids)
	}
	if k.LastKnownElr != nil {
		p.LastKnownELR = brokerIDs(k.LastKnownElr.Ids)
	}
	if len(k.Directories) > 0 {
		p.Directories = directoryIDs(k.Directories)
	}
	if k.Adding != nil || k.Removing != nil {
		p.reassign(k.Adding.GetIds(), k.Removing.GetIds(), k.Unasked)
	}
	if len(p.Directories) != len(p.Replicas) {
		e.bug("partition %d of topic %s has %d replicas and %d directories", k.Partition, t.Name, len(p.Replicas), len(p.Directories))
	}
}

func (p *Partition) reassign(adding, removing []int32, unasked bool) {
	p.Reassignment = nil
	if len(adding)+len(removing) > 0 {
		p.Reassignment = &Reassignment{Adding: brokerIDs(adding), Removing: brokerIDs(removing), Unasked: unasked}
	}
}

func (e *editor) deleteTopic(id protocol.TopicID) {
	t := e.byID.shard(hashID(id))[id]
	if t == nil {
		e.bug("cannot delete topic with id %v: it does not exist", id)
	}
	if was := e.old.TopicByID(id); was != nil {
		e.deletedTopics = append(e.deletedTopics, was)
	}
	e.next.partitions -= len(t.Partitions)
	e.leaveEpochs(t)
	e.releaseName(t.Name)
	e.byID.remove(hashID(id), id)
	delete(e.ownedTopics, id)
	e.last = nil
	if t.FromMirror {
		e.dropUnpromoted(id)
	}
	r := resource{config.Topic, t.Name}
	if _, ok := e.configs.shard(r.hash())[r]; ok {
		if e.ownedConfigs == nil {
			e.ownedConfigs = make(map[resource]map[string]string)
		}
		e.ownedConfigs[r] = make(map[string]string)
		e.configs.remove(r.hash(), r)
	}
}

// ---- what changed

func (e *editor) delta() *Delta {
	d := &Delta{
		Features:   !maps.Equal(e.old.features, e.next.features),
		Controller: e.old.controller != e.next.controller,
	}
	for _, t := range e.deletedTopics {
		d.Topics = append(d.Topics, TopicChange{Old: t})
	}
	for id, t := range e.ownedTopics {
		if n := len(t.Partitions); cap(t.Partitions)-n > n/8 {
			t.Partitions = slices.Clone(t.Partitions) // they grew one by one, and stay for long
		}
		t.Partitions = slices.Clip(t.Partitions)
		d.Topics = append(d.Topics, TopicChange{Old: e.old.TopicByID(id), New: t})
	}
	for r, m := range e.ownedConfigs {
		if !r.isTeamUsage() && !maps.Equal(m, e.old.Config(r.scope, r.name)) {
			d.Configs = append(d.Configs, ConfigChange{r.scope, r.name})
		}
	}
	for id := range e.touchedBrokers {
		if was, is := e.old.Broker(id), e.next.Broker(id); was != is {
			d.Brokers = append(d.Brokers, BrokerChange{Old: was, New: is})
		}
	}
	for id := range e.touchedControllers {
		if was, is := e.old.Controller(id), e.next.Controller(id); was != is {
			d.Controllers = append(d.Controllers, ControllerChange{Old: was, New: is})
		}
	}
	if e.mirrors != nil {
		d.addMirrors(e.old, e.next, maps.Keys(e.mirrors.touched))
	}
	if e.touchedTables != nil {
		d.addTables(e.old, e.next, slices.Values(e.touchedTables))
	}
	d.sort()
	return d
}

func brokerIDs(ids []int32) []protocol.BrokerID {
	if len(ids) == 0 {
		return nil
	}
	out := make([]protocol.BrokerID, len(ids))
	for n, id := range ids {
		out[n] = protocol.BrokerID(id)
	}
	return out
}

func directoryIDs(b []byte) []protocol.DirectoryID {
	if len(b) == 0 {
		return nil
	}
	out := make([]protocol.DirectoryID, len(b)/16)
	for n := range out {
		out[n] = protocol.DirectoryID(b[16*n:])
	}
	return out
}
