package record

import (
	"fmt"
	"math"
)

// lastPhase is the highest code of Mirror.phase.
const lastPhase = 4

// check refuses a record whose shape no build of ours writes, so that image may convert without looking.
func check(r *Record) error {
	switch k := r.Kind.(type) {
	case *Record_FeatureLevel:
		if k.FeatureLevel.Name == Feature && k.FeatureLevel.Level > int32(MaxLevel) {
			return fmt.Errorf("%s is at level %d, but this version of ottla supports only up to %d: %w",
				Feature, k.FeatureLevel.Level, MaxLevel, ErrNewer)
		}
		return within("level", k.FeatureLevel.Level, 0, math.MaxInt16)
	case *Record_BrokerRegistration:
		return checkRegistration(k.BrokerRegistration)
	case *Record_ControllerRegistration:
		c := k.ControllerRegistration
		return first(id("directory id", c.DirectoryId), checkEndpoints(c.Endpoints), checkFeatures(c.Features))
	case *Record_NodeAssignment:
		return id("directory id", k.NodeAssignment.DirectoryId)
	case *Record_Topic:
		return id("topic id", k.Topic.Id)
	case *Record_Partition:
		return checkPartition(k.Partition)
	case *Record_PartitionChange:
		return checkChange(k.PartitionChange)
	case *Record_TopicChange:
		return id("topic id", k.TopicChange.TopicId)
	case *Record_TopicRename:
		return id("topic id", k.TopicRename.TopicId)
	case *Record_TopicDeletion:
		return id("topic id", k.TopicDeletion.TopicId)
	case *Record_ClientQuota:
		if q := k.ClientQuota; q.User == nil && q.ClientId == nil && q.Ip == nil {
			return fmt.Errorf("client quota without an entity: %w", ErrMalformed)
		}
	case *Record_AccessControlEntry:
		return checkACL(k.AccessControlEntry)
	case *Record_ScramCredential:
		c := k.ScramCredential
		return first(checkMechanism(c.Mechanism), within("iterations", c.Iterations, 1, math.MaxInt32))
	case *Record_ScramCredentialRemoval:
		return checkMechanism(k.ScramCredentialRemoval.Mechanism)
	case *Record_Mirror:
		return first(id("mirror id", k.Mirror.Id), within("phase", k.Mirror.Phase, 1, lastPhase))
	case *Record_MirrorTopic:
		t := k.MirrorTopic
		return first(id("topic id", t.TopicId), id("source topic id", t.SourceId),
			within("phase", t.Phase, 1, lastPhase), within("previous phase", t.Previous, 0, lastPhase))
	case *Record_MirrorPartition:
		p := k.MirrorPartition
		return first(id("topic id", p.TopicId), within("partition", p.Partition, 0, math.MaxInt32))
	case *Record_MirrorEnd:
		return id("topic id", k.MirrorEnd.TopicId)
	case *Record_Table:
		if t := k.Table; len(t.Offsets) != len(t.Epochs) {
			return fmt.Errorf("%d leader epochs for %d offsets: %w", len(t.Epochs), len(t.Offsets), ErrMalformed)
		}
		return id("topic id", k.Table.TopicId)
	case *Record_TableRemoval:
		return id("topic id", k.TableRemoval.TopicId)
	case *Record_Config:
		return within("resource type", k.Config.ResourceType, 0, math.MaxInt8)
	}
	return nil // nothing in it can be wrong
}

func checkRegistration(b *BrokerRegistration) error {
	return first(id("incarnation id", b.IncarnationId), ids("directories", b.Directories),
		checkEndpoints(b.Endpoints), checkFeatures(b.Features),
		within("cause of stepping aside", b.UnfitCause, 0, math.MaxInt8), ids("slow directories", b.UnfitDirectories))
}

func checkEndpoints(list []*Endpoint) error {
	for _, e := range list {
		if err := first(within("port", int32(min(e.Port, math.MaxInt32)), 0, math.MaxUint16),
			within("security protocol", e.SecurityProtocol, 0, math.MaxInt16)); err != nil {
			return err
		}
	}
	return nil
}

func checkFeatures(list []*FeatureRange) error {
	for _, f := range list {
		if err := first(within("feature minimum", f.Min, 0, math.MaxInt16), within("feature maximum", f.Max, 0, math.MaxInt16)); err != nil {
			return err
		}
	}
	return nil
}

func checkPartition(p *Partition) error {
	return first(id("topic id", p.TopicId), within("partition", p.Partition, 0, math.MaxInt32), paired(len(p.Directories), len(p.Replicas)))
}

func checkChange(p *PartitionChange) error {
	if err := first(id("topic id", p.TopicId), within("partition", p.Partition, 0, math.MaxInt32), ids("directories", p.Directories)); err != nil {
		return err
	}
	if p.Replicas != nil {
		if err := paired(len(p.Directories), len(p.Replicas.Ids)); err != nil {
			return err
		}
	}
	return nil
}

func first(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

func id(what string, b []byte) error {
	if len(b) != 16 {
		return fmt.Errorf("%s of %d bytes: %w", what, len(b), ErrMalformed)
	}
	return nil
}

func ids(what string, b []byte) error {
	if len(b)%16 != 0 {
		return fmt.Errorf("%s of %d bytes: %w", what, len(b), ErrMalformed)
	}
	return nil
}

func paired(directories, replicas int) error {
	if directories != 16*replicas {
		return fmt.Errorf("%d bytes of directories for %d replicas: %w", directories, replicas, ErrMalformed)
	}
	return nil
}

func within(what string, v, lowest, highest int32) error {
	if v < lowest || v > highest {
		return fmt.Errorf("%s %d: %w", what, v, ErrMalformed)
	}
	return nil
}
