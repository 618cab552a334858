package store

import (
	"crypto/sha256"
	"math"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
)

// Digest is a hash of a schema's type and identity. It has the size and the text form of a GUID.
type Digest struct{ schema.GUID }

// DigestOf returns the digest of a parsed schema.
func DigestOf(t schema.Type, s schema.Schema) Digest {
	sum := sha256.Sum256([]byte(string(t) + "\n" + s.Identity()))
	return Digest{schema.GUID(sum[:])}
}

// idGap is how many ids are skipped after an event that may have lost the newest registrations. Records and
// running clients may still hold those ids, and must not find other schemas under them. The gap also clears
// imported ids that begin at 100,001, should the whole topic be lost.
const idGap = 1_000_000

// idFloor says that new ids of every context lie above ID, which accounts for so many losses.
type idFloor struct {
	ID     int64 `json:"id"`
	Losses int32 `json:"losses"`
}

// NextID returns the id for a new schema, and the changes that go with it. losses is the metadata's count
// of restores, recoveries and unclean elections.
func (s *State) NextID(context string, losses int32) (int32, []Change, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	floor := s.floor
	var changes []Change
	if losses > floor.Losses {
		for _, c := range s.contexts {
			floor.ID = max(floor.ID, int64(c.LastID))
		}
		floor = idFloor{floor.ID + idGap*int64(losses-floor.Losses), losses}
		changes = append(changes, Change{key{Type: floorType}, &floor})
	}
	id := max(floor.ID, int64(s.contexts[context].LastID)) + 1
	if id > math.MaxInt32 {
		return 0, nil, api.Errorf(api.NotPermitted, "The context '%s' has no schema id left.", context)
	}
	return int32(id), changes, nil
}

// ReserveIDsAfter returns the changes that keep new schemas from getting the ids which follow an imported one. There
// are none if that would use up the context's ids.
func (s *State) ReserveIDsAfter(context string, imported int32) []Change {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if imported > math.MaxInt32-2*idGap {
		return nil
	}
	return []Change{PutContext(context, Context{LastID: max(imported+idGap, s.contexts[context].LastID)})}
}
