package storageadmin

// This file estimates a month's costs at the list prices of AWS, in US dollars.

import (
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/internal/storage/status"
)

const (
	usdPerGiBMonth        = 0.023
	usdPerGiBBetweenZones = 0.02
	usdPerPutOrList       = 5.0 / 1e6
	usdPerGet             = 0.4 / 1e6
	month                 = 30 * 24 * time.Hour
	// pointerShare is what a pointer and its messages weigh beside a batch of 16 KiB.
	pointerShare = 0.01
)

// StorageCost estimates a month at the list prices of S3 Standard, in US dollars, without data transfer.
type StorageCost struct {
	StorageUSD float64 `json:"storage_usd"` // for the present size of the listed partitions and tables
	// RequestsUSD is for all topics, at each broker's average rate since its start. It is nil while a broker
	// has run for less than MinCostUptime.
	RequestsUSD *float64 `json:"requests_usd"`
}

// InDirectory reports whether the cluster's store is a directory, to which the prices of S3 do not apply.
// The default directory counts only once it is in use: until then, the estimates help to choose a store.
func (s *StorageStatus) InDirectory() bool {
	return slices.ContainsFunc(s.Brokers, func(b StorageBroker) bool {
		return b.HasDirectory() && (b.InUse || !b.DefaultDirectory)
	})
}

// HasDirectory reports whether the broker's store is a directory, in use or not.
func (b StorageBroker) HasDirectory() bool { return strings.HasPrefix(b.URL, "file:") }

// AtAzureOrGoogle reports whether the cluster's store is in a cloud with other prices than those of AWS.
func (s *StorageStatus) AtAzureOrGoogle() bool {
	return slices.ContainsFunc(s.Brokers, func(b StorageBroker) bool {
		scheme, _, _ := strings.Cut(strings.ToLower(b.URL), ":")
		return scheme == "az" || scheme == "gs"
	})
}

// estimate compares topics only for AWS, because the price of transfer between zones decides the comparison.
func (s *StorageStatus) estimate(answers []storageAnswer, topic string) {
	s.Cost = estimateCost(s.Bytes(), s.Brokers)
	if !s.AtAzureOrGoogle() {
		s.TopicCosts = estimateTopicCosts(answers, topic)
		return
	}
	s.TopicCosts = []TopicCost{}
	s.Warnings = append(s.Warnings, "costs are estimated at Amazon's prices, which are not those of this store; "+
		"topics are not compared with and without diskless, because each cloud prices transfer between zones differently")
}

// MinCostUptime is how long the requests of a broker's start outweigh its usual ones.
const MinCostUptime = 15 * time.Minute

func estimateCost(bytes int64, brokers []StorageBroker) (c StorageCost) {
	c.StorageUSD = float64(bytes) / (1 << 30) * usdPerGiBMonth
	c.RequestsUSD = new(0.0)
	for i := range brokers {
		s := &brokers[i].Store
		if s.ElapsedMs < MinCostUptime.Milliseconds() {
			return StorageCost{StorageUSD: c.StorageUSD}
		}
		spent := float64(s.Requests["put"]+s.Requests["list"])*usdPerPutOrList + float64(s.Requests["get"])*usdPerGet
		*c.RequestsUSD += spent * float64(month.Milliseconds()) / float64(s.ElapsedMs)
	}
	return c
}

// TopicCost compares what writing a topic costs with and without diskless.enable: transfer between racks, and
// requests to the store. Storage and consumers are left out, because tiering and fetching from followers make those
// the same either way.
type TopicCost struct {
	Topic          string  `json:"topic"`
	Diskless       bool    `json:"diskless"`
	Racks          int     `json:"racks"`
	BytesPerSecond int64   `json:"bytes_per_second"`
	ReplicatedUSD  float64 `json:"replicated_usd"`
	DisklessUSD    float64 `json:"diskless_usd"`
}

// estimateTopicCosts covers the topics that have been written, or only the named one.
func estimateTopicCosts(answers []storageAnswer, named string) []TopicCost {
	var m costModel
	topics := map[string]status.TopicUsage{}
	for _, a := range answers {
		if a.Usage == nil || a.Usage.Brokers == 0 {
			continue
		}
		m.Usage = a.Usage
		for _, t := range a.Usage.Topics {
			topics[t.Topic] = plusLoad(t, topics[t.Topic])
		}
	}
	for _, t := range topics {
		if t.Diskless {
			m.diskless = m.disklessWith(t)
		}
	}
	costs := []TopicCost{}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		if t := topics[name]; named == "" || name == named {
			costs = append(costs, TopicCost{
				Topic: name, Diskless: t.Diskless, Racks: m.Racks, BytesPerSecond: int64(t.BytesPerSecond),
				ReplicatedUSD: m.whenReplicated(t) * month.Seconds(), DisklessUSD: m.whenDiskless(t) * month.Seconds(),
			})
		}
	}
	return costs
}

func plusLoad(t, more status.TopicUsage) status.TopicUsage {
	t.BytesPerSecond += more.BytesPerSecond
	t.RecordsPerSecond += more.RecordsPerSecond
	return t
}

// costModel gives dollars per second. It assumes producers that are spread evenly over the racks.
type costModel struct {
	*status.Usage
	diskless status.TopicUsage // the sum of the topics that are
}

func (m *costModel) whenReplicated(t status.TopicUsage) float64 {
	usd := transferCost(t, m.rackCrossings(t))
	if t.Tiered {
		usd += m.rangeObjects(t, m.RangeObjectBytes)
	}
	return usd
}

// disklessWith adds t to the diskless topics. Placement spreads topics, so it assumes that t uses further brokers.
func (m *costModel) disklessWith(t status.TopicUsage) status.TopicUsage {
	all := plusLoad(m.diskless, t)
	all.Brokers = min(all.Brokers+t.Brokers, m.Brokers)
	return all
}

// whenDiskless charges a diskless topic its share of the shared objects, by bytes, and any other what it would add.
func (m *costModel) whenDiskless(t status.TopicUsage) float64 {
	usd := m.sharedObjects(m.diskless)
	if t.Diskless {
		usd *= t.BytesPerSecond / m.diskless.BytesPerSecond
	} else {
		usd = m.sharedObjects(m.disklessWith(t)) - usd
	}
	// A leader's partitions share the spool's memory, so more than two upload smaller objects.
	perLeader := int64(t.Partitions / max(t.Brokers, 1))
	usd += m.rangeObjects(t, m.RangeObjectBytes/min(max(perLeader/2, 1), 8))
	withoutReplica := 1 - t.CoveredRacks/float64(m.Racks) // the producers that must still write to another rack
	return usd + transferCost(t, withoutReplica+pointerShare*m.rackCrossings(t))
}

// sharedObjects counts their uploads, a read of each by the other leaders, and the journals' copies of the pointers.
func (m *costModel) sharedObjects(all status.TopicUsage) float64 {
	brokers := float64(all.Brokers)
	puts := objectsPerSecond(all, brokers, m.LingerMs, m.SharedObjectBytes)
	gets := min(all.RecordsPerSecond, puts*(brokers-1))
	journals := min(all.RecordsPerSecond, brokers*1000/float64(m.JournalIntervalMs))
	return (puts+journals)*usdPerPutOrList + gets*usdPerGet
}

func (m *costModel) rangeObjects(t status.TopicUsage, objectBytes int64) float64 {
	return objectsPerSecond(t, float64(t.Partitions), m.UploadIntervalMs, objectBytes) * usdPerPutOrList
}

// objectsPerSecond is the rate of writers that upload at an age or a size, and never an empty object.
func objectsPerSecond(t status.TopicUsage, writers float64, ageMs, bytes int64) float64 {
	return min(t.RecordsPerSecond, max(writers*1000/float64(ageMs), t.BytesPerSecond/float64(bytes)))
}

// rackCrossings is how often a batch goes from one rack to another, on its way to the leader and the followers.
func (m *costModel) rackCrossings(t status.TopicUsage) float64 {
	return 1 - 1/float64(m.Racks) + t.RemoteFollowers
}

func transferCost(t status.TopicUsage, crossings float64) float64 {
	return t.BytesPerSecond / (1 << 30) * crossings * usdPerGiBBetweenZones
}
