package storage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/iceberg"
	"ottla/internal/meta/private"
	"ottla/internal/storage/backup"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/custody"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/diskless/sweep"
	"ottla/internal/storage/diskless/write"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/status"
	"ottla/internal/storage/tier"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Cluster is the rest of the cluster, as an accessWatch needs it.
type Cluster interface {
	Image() *image.Image
	// Ask sends a command to another broker.
	Ask(ctx context.Context, to protocol.BrokerID, r status.Request) (status.Response, error)
}

// Options are the parts of a Service.
type Options struct {
	Broker    protocol.BrokerID
	Cluster   hostCluster
	Secret    string // of the cluster
	Store     *Store
	Shared    *shared.Cache
	Writer    *write.Writer
	Tier      *tier.Manager
	Tables    *iceberg.Service
	Journal   *journal.Journal
	Collector *catalog.Collector
	Settings  func() config.Values
	Logger    *slog.Logger

	Sweeper   *sweep.Sweeper
	Custodian *custody.Custodian
	Backup    *backup.Backup
}

const (
	// commandTimeout bounds a flush or verification. It is a little below the longest wait of a request.
	commandTimeout = 4*time.Minute + 50*time.Second
	// verifyPage is how long one request of a verification begins further objects.
	verifyPage = 30 * time.Second
	// checkTimeout bounds the commands that make a few small requests.
	checkTimeout = 20 * time.Second
	// maxCommands is how many commands a broker runs at a time.
	maxCommands = 16
)

// Service implements handlers.Storage. It has goroutines only while it answers.
type Service struct {
	o        Options
	ctx      context.Context
	cancel   context.CancelFunc
	adopting chan struct{} // a semaphore for one adoption
	looking  atomic.Bool   // see lookThen

	mu        sync.Mutex
	commands  int
	rehearsal *rehearsal // the latest
	running   sync.WaitGroup
}

// newService returns a service, which the caller must close.
func newService(o Options) *Service {
	s := &Service{o: o, adopting: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Close cancels the commands, and waits for them.
func (s *Service) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
}

// start runs command in a goroutine, unless the broker stops or runs too many.
func (s *Service) start(timeout time.Duration, command func(context.Context)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.ctx.Err() != nil:
		return protocol.Errorf(kerr.BrokerNotAvailable, "broker %d is stopping", s.o.Broker)
	case s.commands >= maxCommands:
		return protocol.Errorf(kerr.ThrottlingQuotaExceeded,
			"broker %d is running %d storage commands already; try again later", s.o.Broker, s.commands)
	}
	s.commands++
	s.running.Go(func() {
		ctx, cancel := context.WithTimeout(s.ctx, timeout)
		defer cancel()
		command(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.commands--
	})
	return nil
}

// Ask answers an encoded status.Request. The usage has only the topics that the caller may describe.
func (s *Service) Ask(mayDescribe func(protocol.Resource) bool, request []byte, command bool,
	done func([]byte, error)) {
	var r status.Request
	if err := json.Unmarshal(request, &r); err != nil {
		done(nil, protocol.Errorf(kerr.InvalidRequest, "malformed storage request: %v", err))
		return
	}
	if r.Op == status.Describe {
		var resp status.Response
		if r.Usage {
			resp.Usage = s.describeUsage(mayDescribe)
		}
		s.lookThen(r, func() {
			resp.Broker = s.describe(r.Topic)
			done(json.Marshal(resp))
		})
		return
	}
	if !command {
		done(nil, protocol.Errorf(kerr.InvalidRequest, "the storage operation %q is not a question", r.Op))
		return
	}
	if r.Op == status.TellHistory { // from memory, so that running commands cannot crowd it out
		done(json.Marshal(status.Response{History: s.o.Store.tellHistory(r.Incarnation)}))
		return
	}
	timeout := checkTimeout
	if r.Op.Slow() {
		timeout = commandTimeout
	}
	err := s.start(timeout, func(ctx context.Context) {
		resp, err := s.run(ctx, r)
		if err != nil {
			done(nil, protocol.Errorf(kerr.KafkaStorageError, "%v", err))
			return
		}
		done(json.Marshal(resp))
	})
	if err != nil {
		done(nil, err)
	}
}

func (s *Service) run(ctx context.Context, r status.Request) (resp status.Response, err error) {
	switch r.Op {
	case status.Identify:
		resp.StoreID, err = s.o.Store.id(ctx)
	case status.Adopt:
		if err = s.checkAllowed(); err == nil {
			err = s.adopt(ctx, false)
		}
	case status.Reclaim:
		if err = s.o.Store.reclaim(ctx); err == nil { // the other cluster may have replaced objects
			err = s.o.Cluster.relist(ctx)
		}
	case status.Release:
		err = s.release(ctx)
	case status.AcceptLoss:
		err = s.o.Store.acceptLoss(ctx)
	case status.WriteProbe:
		err = s.writeProbe(ctx, r.Probe)
	case status.ReadProbes:
		resp.Probes, err = s.readProbes(ctx, r.Probe)
	case status.DeleteProbes:
		err = s.deleteProbes(ctx, r.Probe)
	case status.LocalStarts:
		resp.LocalStarts, err = s.localStarts(r)
	case status.Flush:
		results := s.o.Tier.Flush(ctx, r.Topic)
		s.o.Tier.CheckFlushed(ctx, r.Topic, results)
		resp.Flushed = flushed(results)
	case status.FlushTables:
		resp.FlushedTables, err = s.o.Tables.Flush(ctx, r.Topic)
	case status.RetryTable, status.ResumeRetry:
		resp.FlushedTables, err = s.o.Tables.Retry(ctx, r.Topic, r.Op == status.ResumeRetry)
	case status.VerifyTables:
		resp.VerifiedTables, resp.After, err = s.o.Tables.Verify(ctx, r, verifyPage)
		s.suspectTables(ctx, r, resp.VerifiedTables)
	case status.SuspectTable:
		err = s.o.Tables.Suspect(ctx, r)
	case status.DropTable:
		err = s.o.Tables.Drop(ctx, r.Topic)
	case status.FlushJournal:
		err = s.flushJournal(ctx)
	case status.FlushBackup:
		resp.Moment, err = s.o.Backup.Flush(ctx)
	case status.PurgeBackup:
		resp.Purged, err = s.o.Backup.Purge(ctx, r.Topic, r.TopicID)
	case status.PreviewLoss:
		resp.Outlooks, err = s.previewLoss(ctx, r.Topic)
	case status.VerifyJournal:
		resp.Repaired, err = s.verifyJournal(ctx)
	case status.VerifyBackup:
		resp.BackupVerification, err = s.verifyBackup(ctx, r)
	case status.Inspect:
		resp.Damage, err = s.inspect(ctx, r.Deep)
	case status.Verify:
		resp.Verified = verified(s.o.Tier.Verify(ctx, tier.VerifyRequest{
			Topic: r.Topic, Deep: r.Deep, Partition: r.Partition, Offset: protocol.Offset(r.Offset), Page: verifyPage,
		}))
	default:
		err = fmt.Errorf("broker %d does not know the storage operation %q", s.o.Broker, r.Op)
	}
	return resp, err
}

func (s *Service) flushJournal(ctx context.Context) error {
	if s.o.Cluster.Image().StorageID() == "" {
		return errors.New("the cluster uses no object store yet: tier a topic, or set ottla.storage.url")
	}
	return s.o.Journal.Flush(ctx)
}

// CheckTables is iceberg.Service.CheckConfigs, for the handlers that change configs.
func (s *Service) CheckTables(overrides map[string]map[string]string, done func(refused map[string]error)) {
	const timeout = 5 * time.Second // well within that of a client
	go func() {
		ctx, cancel := context.WithTimeout(s.ctx, timeout)
		defer cancel()
		refused := map[string]error{}
		for topic, configs := range overrides {
			if err := s.o.Tables.CheckConfigs(ctx, topic, configs); err != nil {
				refused[topic] = err
			}
		}
		done(refused)
	}()
}

// SaveTable is iceberg.Service.Save, for the handlers that delete records.
func (s *Service) SaveTable(ctx context.Context, id protocol.TopicID) (held bool, err error) {
	return s.o.Tables.Save(ctx, id)
}

// ViewTables is iceberg.Service.View, for the handlers.
func (s *Service) ViewTables(rights private.TableRights, question []byte, done func([]byte, error)) {
	s.o.Tables.View(rights, question, done)
}
