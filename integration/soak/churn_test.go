//go:build soak

package soak

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// startChurn starts the activities that create things under ever new names. They delete what has no
// expiry, and leave the rest to the nodes: groups, members, producer ids, transactions and the trash.
func (s *soak) startChurn() {
	s.Ottla(topicCreate("scratch", nil)...)
	s.repeat("topic", 3*time.Second, s.churnTopic)
	s.repeat("table", 20*time.Second, s.churnTable)
	s.repeat("queue", 10*time.Second, s.churnQueue)
	s.repeat("sqs-queue", 15*time.Second, s.churnSQSQueue)
	s.repeat("user", 5*time.Second, s.churnUser)
	s.repeat("schema", 10*time.Second, s.churnSchema)
	s.repeat("rest", 10*time.Second, s.churnRESTConsumer)
	s.repeat("console", 10*time.Second, s.pollConsole)
	s.repeat("open-transaction", 10*time.Second, func(ctx context.Context, name string) error {
		return s.withClient(name, func(client *kgo.Client) error {
			if err := client.BeginTransaction(); err != nil {
				return err
			}
			return client.ProduceSync(ctx, &kgo.Record{Topic: "scratch", Value: []byte(name)}).FirstErr()
		}, kgo.TransactionalID(name), kgo.TransactionTimeout(10*time.Second))
	})
}

// absent matches the errors that say that there is nothing to delete.
var absent = regexp.MustCompile(`does not exist|there is no table|GROUP_ID_NOT_FOUND|"error_code":4040[14]`)

// remove repeats a deletion until the thing is gone, so that a failed round leaves no growth behind.
func (s *soak) remove(step func(context.Context) error) {
	s.require("a deletion keeps failing", func(ctx context.Context) error {
		if err := step(ctx); err != nil && !absent.MatchString(err.Error()) {
			return err
		}
		return nil
	})
}

// command returns a step that runs a command of the CLI.
func (s *soak) command(args ...string) func(context.Context) error {
	return func(context.Context) error { return s.Try(args...).Err }
}

// roundTrip writes a record to the topic name, and reads it with a new client that has these options.
func (s *soak) roundTrip(ctx context.Context, name, value string, options ...kgo.Opt) error {
	return s.withClient(name, func(client *kgo.Client) error {
		r := &kgo.Record{Topic: name, Key: []byte(name), Value: []byte(value)}
		if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
			return err
		}
		if err := s.expectOnly(ctx, client, name, value); err != nil {
			return err
		}
		if group, _ := client.OptValue(kgo.ConsumerGroup).(string); group == "" {
			return nil
		}
		return client.CommitUncommittedOffsets(ctx)
	}, options...)
}

// expectOnly reads a topic that must have exactly one record.
func (s *soak) expectOnly(ctx context.Context, client *kgo.Client, topic, value string) error {
	client.AddConsumeTopics(topic)
	var got []*kgo.Record
	for len(got) == 0 { // a leader change or a rebalance can empty a poll
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			if ctx.Err() != nil { // no fault lasts as long as a round may
				s.fail("the acknowledged record of %s has not arrived: %v", topic, err)
			}
			return err
		}
		got = fetches.Records()
	}
	if len(got) != 1 || string(got[0].Value) != value {
		s.fail("%s has %d records, the first %q; want only %q", topic, len(got), got[0].Value, value)
	}
	return nil
}

// churnTopic has a new group read a new topic of any kind. A static member vanishes without leaving.
func (s *soak) churnTopic(ctx context.Context, name string) error {
	defer s.remove(s.command("topic", "delete", name))
	kinds := []string{
		"cleanup.policy=delete", "cleanup.policy=compact", "remote.storage.enable=true", "diskless.enable=true",
	}
	if err := s.Try(topicCreate(name, []string{kinds[rand.N(len(kinds))]})...).Err; err != nil {
		return err
	}
	options := []kgo.Opt{kgo.ConsumerGroup(name)}
	if rand.N(2) == 0 {
		options = append(options, kgo.ServerSideBalancer())
	}
	if rand.N(2) == 0 {
		options = append(options, kgo.InstanceID(name))
	}
	if err := s.roundTrip(ctx, name, name, options...); err != nil || rand.N(5) > 0 {
		return err
	}
	if err := s.Try("topic", "delete", name).Err; err != nil {
		return err
	}
	if err := s.Try("topic", "restore", name).Err; err != nil {
		return err
	}
	return s.withClient(name, func(client *kgo.Client) error { return s.expectOnly(ctx, client, name, name) })
}

func (s *soak) churnTable(ctx context.Context, name string) error {
	defer s.remove(s.command("table", "drop", name, "--yes"))
	defer s.remove(s.command("topic", "delete", name))
	configs := []string{"ottla.iceberg.mode=json", fmt.Sprint("ottla.iceberg.upsert=", rand.N(2) == 0)}
	if err := s.Try(topicCreate(name, configs)...).Err; err != nil {
		return err
	}
	if err := s.roundTrip(ctx, name, fmt.Sprintf(`{%q: 1}`, name)); err != nil {
		return err
	}
	return s.Try("storage", "flush", name).Err
}

// churnQueue has a new queue make a dead letter.
func (s *soak) churnQueue(ctx context.Context, name string) error {
	defer s.remove(s.command("topic", "delete", "dlq."+name))
	defer s.remove(s.command("topic", "delete", name))
	defer s.remove(s.command("queue", "delete", name))
	if err := s.Try("queue", "create", name, "--partitions", "1").Err; err != nil {
		return err
	}
	return s.withClient(name, func(client *kgo.Client) error {
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: name, Value: []byte(name)}).FirstErr(); err != nil {
			return err
		}
		fetches := client.PollFetches(ctx)
		fetches.EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject) })
		return errors.Join(fetches.Err(), client.FlushAcks(ctx))
	}, kgo.ShareGroup(name), kgo.ConsumeTopics(name))
}

// churnSQSQueue deletes a queue while a message is in flight.
func (s *soak) churnSQSQueue(ctx context.Context, name string) error {
	defer s.remove(func(ctx context.Context) error {
		_, err := s.sqs(ctx, "DeleteQueue", name, object{})
		return err
	})
	if _, err := s.sqs(ctx, "CreateQueue", name, object{}); err != nil {
		return err
	}
	_, sendErr := s.sqs(ctx, "SendMessage", name, object{"MessageBody": name})
	_, err := s.sqs(ctx, "ReceiveMessage", name, object{"WaitTimeSeconds": 5})
	return errors.Join(sendErr, err)
}

// churnUser has a new user with an ACL and a quota log in and write.
func (s *soak) churnUser(ctx context.Context, name string) error {
	defer s.remove(s.command("user", "delete", name))
	defer s.remove(s.command("acl", "delete", name, "write", "topic/scratch"))
	defer s.remove(s.command("quota", "unset", "user="+name, "producer_byte_rate"))
	err := errors.Join(s.createUser(ctx, name), s.Try("acl", "allow", name, "write", "topic/scratch").Err,
		s.Try("quota", "set", "user="+name, "producer_byte_rate=1000000").Err)
	if err != nil {
		return err
	}
	return s.withClient(name, func(client *kgo.Client) error {
		return client.ProduceSync(ctx, &kgo.Record{Topic: "scratch", Value: []byte(name)}).FirstErr()
	}, kgo.SeedBrokers(s.logins...), kgo.SASL(scram.Auth{User: name, Pass: password}.AsSha256Mechanism()))
}

// churnSchema writes a record with a new schema to a topic that validates it.
func (s *soak) churnSchema(ctx context.Context, name string) error {
	subject := "/registry/subjects/" + name + "-value"
	for _, query := range []string{"?permanent=true", ""} {
		defer s.remove(func(ctx context.Context) error {
			_, err := call(ctx, "DELETE", s.url(subject+query), "", "")
			return err
		})
	}
	defer s.remove(s.command("topic", "delete", name, "--purge"))
	if err := s.Try(topicCreate(name, []string{"ottla.schema.value.validation=full"})...).Err; err != nil {
		return err
	}
	schema := fmt.Sprintf(`{"type": "record", "name": "R", "doc": %q, "fields": [{"name": "n", "type": "int"}]}`, name)
	_, err := call(ctx, "POST", s.url(subject+"/versions"), "application/json", fmt.Sprintf(`{"schema": %q}`, schema))
	if err != nil {
		return err
	}
	_, err = call(ctx, "POST", s.url("/rest/topics/"+name+"/records?schema=latest"), "application/json", `{"n": 1}`)
	return err
}

// churnRESTConsumer polls with a new consumer instance, and abandons every fourth.
func (s *soak) churnRESTConsumer(ctx context.Context, name string) error {
	const v2 = "application/vnd.kafka.v2+json"
	body, err := call(ctx, "POST", s.url("/rest/consumers/"+name), v2, `{"auto.offset.reset": "earliest"}`)
	if err != nil {
		return err
	}
	var instance struct {
		URI string `json:"base_uri"`
	}
	if err := json.Unmarshal(body, &instance); err != nil {
		return err
	}
	if _, err := call(ctx, "POST", instance.URI+"/subscription", v2, `{"topics": ["hooks"]}`); err != nil {
		return err
	}
	if _, err := call(ctx, "GET", instance.URI+"/records?timeout=5000", "", ""); err != nil || rand.N(4) == 0 {
		return err
	}
	_, err = call(ctx, "DELETE", instance.URI, v2, "")
	return err
}

func (s *soak) pollConsole(ctx context.Context, _ string) (errs error) {
	for _, path := range strings.Fields(`/ /console/health /console/topics /console/groups /console/queues
		/console/transactions /console/nodes /console/users /console/acls /console/topic?name=tiered
		/console/topic/records?name=diskless /console/group?name=follow-plain /console/queue?name=jobs
		/rest/topics/plain/records?from=-5 /iceberg/v1/namespaces/ottla/tables`) {
		_, err := call(ctx, "GET", s.url(path), "", "")
		errs = errors.Join(errs, err)
	}
	return errs
}
