// Package usageadmin says who loads a cluster. It merges what the brokers have counted, ranks it, and puts
// what stands out into words for ottla top, the console and the findings of health.
package usageadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/meta/report"
)

// Usage is what clients and topics have used of a cluster in the last 10 to 15 seconds. A nil Usage blames
// no client.
type Usage struct {
	// Gaps has a sentence for each broker that has not answered.
	Gaps []string

	clients, topics []Row // one for each broker that has counted them
	sizes           map[string]topicSize
}

// Row is the load of a client, a topic or a group of clients in the whole cluster.
type Row struct {
	report.Load
	// Users, ClientIDs and Addresses are sorted. The Subject has those that are part of the grouping.
	Users     []string `json:"users,omitempty"`
	ClientIDs []string `json:"client_ids,omitempty"`
	Addresses []string `json:"addresses,omitempty"`
	Brokers   []int32  `json:"brokers"`
	// Remarks name what is unusual about a client. They lack a subject: "opens 40 connections a second".
	Remarks []string `json:"remarks,omitempty"`

	// Size is the bytes of all replicas of a topic on the brokers' disks. Growth is the bytes a second that
	// writes add to it, before retention and compaction. Both are nil before ReadSizes.
	Size   *int64   `json:"size_bytes,omitempty"`
	Growth *float64 `json:"growth_bytes_per_second,omitempty"`
}

// Read asks all brokers. It fails if none answers.
func Read(ctx context.Context, cl *kgo.Client) (*Usage, error) {
	answers, err := admin.ReadUsage(ctx, cl)
	if err != nil {
		return nil, err
	}
	return merge(answers)
}

func merge(answers []admin.BrokerAnswer[report.Usage]) (*Usage, error) {
	u := &Usage{}
	var failures []error
	for _, b := range answers {
		if errors.Is(b.Err, kerr.ClusterAuthorizationFailed) {
			return nil, admin.Cannot("list the clients", b.Err, "")
		}
		if b.Err != nil {
			u.Gaps = append(u.Gaps, admin.BrokerAbsence(b.Broker, b.Err)+", so its load is not counted.")
			failures = append(failures, errors.New(admin.BrokerAbsence(b.Broker, b.Err)))
		}
		for _, load := range b.Answer.Clients {
			u.clients = append(u.clients, Row{
				Load: load, Brokers: []int32{b.Broker},
				Users: listOf(load.User), ClientIDs: listOf(load.ClientID), Addresses: listOf(load.Address),
			})
		}
		for _, load := range b.Answer.Topics {
			u.topics = append(u.topics, Row{Load: load, Brokers: []int32{b.Broker}})
		}
	}
	if len(failures) > 0 && len(failures) == len(answers) {
		return u, fmt.Errorf("%w: %w", ErrNoAnswer, errors.Join(failures...))
	}
	return u, nil
}

// ErrNoAnswer is the error of Read if no broker has answered. The Usage then has only its Gaps.
var ErrNoAnswer = errors.New("no broker reports its load")

func listOf(name string) []string {
	if name == "" {
		return nil
	}
	return []string{name}
}

type topicSize struct {
	bytes      int64
	partitions int
	replicas   int
	internal   bool
}

// ReadSizes gives the rows of topics their size and growth, and adds the idle topics. What a broker does not
// report is missing from the sizes, and Gaps says so.
func (u *Usage) ReadSizes(ctx context.Context, cl *kgo.Client) {
	switch err := u.readSizes(ctx, cl); {
	case err == nil:
	case admin.Unavailable(err):
		u.Gaps = append(u.Gaps, "The sizes of topics lack the replicas of a broker that does not answer.")
	default:
		u.Gaps = append(u.Gaps, fmt.Sprintf("The sizes of topics are incomplete: %v.", err))
	}
}

func (u *Usage) readSizes(ctx context.Context, cl *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, admin.ReportTimeout)
	defer cancel()
	adm := kadm.NewClient(cl)
	// Describing the log directories takes no right on their topics, so the names come from the metadata.
	visible, err := adm.ListTopicsWithInternal(ctx)
	if err != nil {
		return admin.Cannot("list the topics", err, "")
	}
	brokers, err := adm.DescribeAllLogDirs(ctx, nil)
	u.sizes = map[string]topicSize{}
	for _, dirs := range brokers {
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			if topic, ok := visible[p.Topic]; ok && !p.IsFuture {
				size := u.sizes[p.Topic]
				u.sizes[p.Topic] = topicSize{
					size.bytes + p.Size, len(topic.Partitions), topic.Partitions.NumReplicas(), topic.IsInternal,
				}
			}
		})
	}
	return admin.Cannot("describe the log directories", err, "")
}

// Groupings are the values that Clients takes. The first is the finest: user, client id and address.
var Groupings = []string{"client", "user", "client-id", "address"}

// Clients returns one row for each value of a grouping. Those that stand out come first.
func (u *Usage) Clients(grouping string) []Row {
	rows := group(u.clients, func(s report.Subject) report.Subject {
		switch grouping {
		case "user":
			return report.Subject{User: s.User}
		case "client-id":
			return report.Subject{ClientID: s.ClientID, Folded: s.Folded}
		case "address":
			return report.Subject{Address: s.Address}
		}
		return s
	})
	if !slices.Contains(Groupings[1:], grouping) { // the sum of several applications behaves like none
		u.remarkOn(rows)
	}
	return ranked(rows)
}

func (u *Usage) remarkOn(rows []Row) {
	written := u.writtenBytes()
	for i := range rows {
		rows[i].Remarks = rows[i].remarks(written)
	}
}

// applications returns a row for each user and client id, whatever the address.
func (u *Usage) applications() []Row { return group(u.clients, withoutAddress) }

func withoutAddress(s report.Subject) report.Subject {
	s.Address = ""
	return s
}

// Topics returns one row for each topic, the busiest first, and then the idle ones by size.
func (u *Usage) Topics() []Row {
	all := slices.Clone(u.topics)
	for name, size := range u.sizes {
		if !size.internal {
			all = append(all, Row{Load: report.Load{Subject: report.Subject{Topic: name}, IdleMs: idleTopicMs}})
		}
	}
	rows := group(all, func(s report.Subject) report.Subject { return s })
	for i := range rows {
		r := &rows[i]
		if size, known := u.sizes[r.Topic]; known {
			r.Size, r.Growth = &size.bytes, new(r.Rates[report.UsedStoredBytes]*float64(size.replicas))
		}
	}
	return ranked(rows)
}

// idleTopicMs is the least idle time of a topic that no broker has reported.
const idleTopicMs = 60_000

func (u *Usage) writtenBytes() map[string]float64 {
	written := map[string]float64{}
	for _, t := range u.topics {
		written[t.Topic] += t.Rates[report.UsedBytesIn]
	}
	return written
}

// group adds up the rows that have the same key.
func group(rows []Row, key func(report.Subject) report.Subject) []Row {
	sums, places := []Row{}, map[report.Subject]int{}
	for i := range rows {
		subject := key(rows[i].Subject)
		place, found := places[subject]
		if !found {
			place, places[subject] = len(sums), len(sums)
			sums = append(sums, Row{Load: report.Load{Subject: subject, IdleMs: rows[i].IdleMs}, Brokers: []int32{}})
		}
		sums[place].add(&rows[i])
	}
	for i := range sums {
		r := &sums[i]
		r.Users, r.ClientIDs, r.Addresses = distinct(r.Users), distinct(r.ClientIDs), distinct(r.Addresses)
		r.Brokers = distinct(r.Brokers)
		if r.Rates != (report.Rates{}) {
			r.Earlier = report.Rates{}
		}
	}
	return sums
}

func distinct[T cmp.Ordered](values []T) []T {
	slices.Sort(values)
	return slices.Compact(values)
}

func (r *Row) add(other *Row) {
	r.Rates.Add(other.Rates)
	r.Earlier.Add(other.Earlier)
	r.IdleMs = min(r.IdleMs, other.IdleMs)
	r.Open += other.Open
	r.Software, r.Floods = cmp.Or(r.Software, other.Software), cmp.Or(r.Floods, other.Floods)
	r.Unsupported = cmp.Or(r.Unsupported, other.Unsupported)
	r.APIs, r.Errors = plus(r.APIs, other.APIs), plus(r.Errors, other.Errors)
	r.Written, r.Read = plus(r.Written, other.Written), plus(r.Read, other.Read)
	r.Users, r.ClientIDs = append(r.Users, other.Users...), append(r.ClientIDs, other.ClientIDs...)
	r.Addresses, r.Brokers = append(r.Addresses, other.Addresses...), append(r.Brokers, other.Brokers...)
}

func plus(sum, more map[string]float64) map[string]float64 {
	for name, rate := range more {
		if sum == nil {
			sum = map[string]float64{}
		}
		sum[name] += rate
	}
	return sum
}

// notable has the rate of each measure below which even the heaviest client is of little interest. Measures
// without one do not count for the rank.
var notable = report.Rates{
	report.UsedBytesIn: 100 << 10, report.UsedBytesOut: 100 << 10, report.UsedOldBytes: 100 << 10,
	report.UsedRecordsIn: 1000,
	report.UsedRequests:  50, report.UsedErrors: 5, report.UsedRefusals: 2, report.UsedThrottleMs: 100,
	report.UsedConnections: 3, report.UsedProducerIDs: 1,
}

// ranked puts the heaviest row of each measure first, so the client with the most new connections stands beside the
// one with the most bytes. Rows with a remark follow, and then the others, by how close they come to one of the first.
func ranked(rows []Row) []Row {
	admin.Sort(rows, func(a, b Row) int {
		return cmp.Or(cmp.Compare(b.size(), a.size()), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.ClientID, b.ClientID),
			cmp.Compare(a.User, b.User), cmp.Compare(a.Address, b.Address))
	})
	most, leaders := notable, map[int]int{}
	for i := range rows {
		for m, rate := range rows[i].Rates {
			if notable[m] > 0 && rate > most[m] {
				most[m], leaders[m] = rate, i
			}
		}
	}
	weights := make(map[report.Subject]float64, len(rows))
	for i := range rows {
		r, weight := &rows[i], 0.0
		for m := range notable {
			if notable[m] > 0 {
				weight = max(weight, r.Rates[m]/most[m], min(1, r.Earlier[m]/most[m])/4)
			}
		}
		if len(r.Remarks) > 0 {
			weight++
		}
		weights[r.Subject] = weight
	}
	for _, i := range leaders {
		weights[rows[i].Subject] += 2
	}
	admin.SortStable(rows, func(a, b Row) int { return cmp.Compare(weights[b.Subject], weights[a.Subject]) })
	return rows
}

func (r *Row) size() int64 {
	if r.Size == nil {
		return 0
	}
	return *r.Size
}
