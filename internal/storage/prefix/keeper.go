package prefix

import (
	"context"
	"sync"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/protocol"
)

// DefaultMaxAge is the default of Keeper.MaxAge.
const DefaultMaxAge = 10 * time.Second

// FenceTime is how long after another cluster's Claim a broker that reaches the store may still
// acknowledge a write to a tiered topic. No broker acknowledges a write to a diskless topic later.
const FenceTime = DefaultMaxAge + 5*time.Second

// Keeper is the Owner of a running cluster. It claims a prefix that has no owner, or whose owner this
// cluster was recovered from. It holds no lock while it calls the bucket, and starts no goroutine.
type Keeper struct {
	// MaxAge is how long Generation relies on the store's last answer. Set it before the first call.
	MaxAge time.Duration
	// BeforeTakeover, unless it is nil, must succeed before a recovered cluster takes the prefix from the
	// owner of generation g. Set it before the first call.
	BeforeTakeover func(ctx context.Context, g Generation, owner string) error
	// Repair, unless it is nil, may put back a claim that the store has lost. Set it before the first call.
	Repair func(ctx context.Context) error

	bucket    bucket.Bucket
	clusterID string

	mu      sync.Mutex
	latest  Generation // the newest that the store has shown
	owner   string     // of latest
	checked time.Time  // when the request that showed latest began; zero if the store has lost it
}

// NewKeeper returns the cluster's Keeper. It makes no request.
func NewKeeper(b bucket.Bucket, clusterID string) *Keeper {
	return &Keeper{MaxAge: DefaultMaxAge, bucket: b, clusterID: clusterID}
}

// Generation implements Owner.
func (k *Keeper) Generation(ctx context.Context) (Generation, error) {
	k.mu.Lock()
	latest, owner, checked := k.latest, k.owner, k.checked
	k.mu.Unlock()
	if checked.IsZero() || time.Since(checked) >= k.MaxAge {
		return k.Confirm(ctx)
	}
	return k.verdict(latest, owner)
}

// Confirm implements Owner.
func (k *Keeper) Confirm(ctx context.Context) (Generation, error) {
	began := time.Now()
	o, err := k.read(ctx)
	if err != nil {
		return 0, err
	}
	latest, owner := o.latest, o.owner
	if k.mayClaim(o) {
		if latest > 0 && k.BeforeTakeover != nil {
			if err := k.BeforeTakeover(ctx, latest, owner); err != nil {
				return 0, err
			}
		}
		if latest > 0 { // a recovery may have lost records of the catalog
			if err := Spare(ctx, k.bucket, latest+1); err != nil {
				return 0, err
			}
		}
		if latest, err = Claim(ctx, k.bucket, latest, k.clusterID); err != nil {
			return 0, err
		}
		owner = k.clusterID
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if latest >= k.latest { // a slow answer must not undo a newer one
		k.latest, k.owner, k.checked = latest, owner, began
	}
	return k.verdict(k.latest, k.owner)
}

// Known returns the newest generation that the store has shown, whoever owns it.
func (k *Keeper) Known() Generation {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.latest
}

// read returns the owners, unless the store has lost the newest claim and Repair does not put it back.
func (k *Keeper) read(ctx context.Context) (owners, error) {
	known := k.Known()
	lost := func(o owners) bool { return o.latest < known || (o.latest > 0 && o.owner == "") }
	o, err := readOwners(ctx, k.bucket)
	if err == nil && lost(o) && k.Repair != nil {
		if err = k.Repair(ctx); err == nil {
			o, err = readOwners(ctx, k.bucket)
		}
	}
	if err != nil || !lost(o) {
		return o, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.checked = time.Time{}
	return owners{}, errLost(max(known, o.latest))
}

// Check is Confirm without the claim. It returns 0 if the cluster has yet to claim the prefix, and may.
func (k *Keeper) Check(ctx context.Context) (Generation, error) {
	o, err := k.read(ctx)
	if err != nil || k.mayClaim(o) {
		return 0, err
	}
	return k.verdict(o.latest, o.owner)
}

// mayClaim lets a recovered cluster take the prefix only once. If it has lost it since, an operator has
// decided for the other cluster.
func (k *Keeper) mayClaim(o owners) bool {
	return o.latest == 0 || succeeds(k.clusterID, o.owner) && !o.includes(k.clusterID)
}

func (k *Keeper) verdict(latest Generation, owner string) (Generation, error) {
	if owner != k.clusterID {
		return 0, errForeign(latest, owner, k.clusterID)
	}
	return latest, nil
}

// succeeds reports whether the ids prove that the cluster was recovered from owner: directly, or in any
// number of steps from the cluster that was bootstrapped.
func succeeds(clusterID, owner string) bool {
	lineage, recovered := protocol.ParseLineage(clusterID)
	if !recovered {
		return false
	}
	if _, ownerRecovered := protocol.ParseLineage(owner); ownerRecovered {
		return lineage.Continues(owner)
	}
	_, related := protocol.CompareClusters(clusterID, owner)
	return related
}
