package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// startEndpoint serves on loopback, and fails the record "poison". expect waits for the next request, which must
// have the given value and delivery count.
func startEndpoint(t *testing.T) (address string, expect func(string)) {
	requests := make(chan string, 100)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil || string(body) == "poison" {
			w.WriteHeader(http.StatusInternalServerError)
		}
		requests <- string(body) + " " + r.Header.Get("Ottla-Delivery-Count")
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String(), func(want string) {
		t.Helper()
		select {
		case got := <-requests:
			if got != want {
				t.Fatalf("the endpoint got %q, want %q", got, want)
			}
		case <-time.After(time.Minute):
			t.Fatalf("the endpoint did not get %q", want)
		}
	}
}

func TestQueuePush(t *testing.T) {
	t.Setenv("PASSWORD", "hush")
	address, expect := startEndpoint(t)
	b, create := startBroker(t), "queue create jobs --push http://u:${env:PASSWORD}@"+address+"/hush"
	b.says(t, "", "config set cluster ottla.push.allow="+address)
	b.refuses(t, "queue create jobs --push "+address, "starts with http://")
	b.says(t, "", create+" --order key --backoff 1ms --max-deliveries 2", "whsec_")
	b.says(t, "one\npoison\n", "produce jobs --key k")
	expect("one 1")
	expect("poison 1")
	expect("poison 2")
	b.says(t, "", "consume dlq.jobs --count 1", "poison")
	shown := b.says(t, "", "queue describe jobs", "pushes its records to http://"+address, "answered 500") +
		b.says(t, "", "queue explain jobs", "answered 500") + b.says(t, "", "queue describe jobs -o json") +
		b.says(t, "", create+" -o json")
	if strings.Contains(shown, "hush") || strings.Contains(shown, "whsec_") {
		t.Errorf("credentials are shown:\n%s", shown)
	}

	b.says(t, "", create, "keeps its signing secret")
	b.says(t, "", "queue create jobs --no-push")
	b.says(t, "pulled\n", "produce jobs")
	b.says(t, "", "consume jobs --share --count 1", "pulled")
	b.says(t, "", create+" --push-rotate-secret -o json", `"push_secret": "whsec_`)
	b.says(t, "two\n", "produce jobs")
	expect("two 1")

	b.says(t, "", "queue delete jobs")
	b.says(t, "", "queue create jobs --push-timeout 1s", "no effect without --push")
}

func TestQueuePushReadsAsTheUserWhoSetItsURL(t *testing.T) {
	address, expect := startEndpoint(t)
	b := startSecuredBroker(t)
	b.admin("config set cluster ottla.push.allow=" + address)
	b.admin("queue create jobs --no-dead-letters")
	b.admin("produce jobs")
	u := newQueueUser(b, "hooks", "describe,alter-configs group/jobs", "delete topic/jobs")
	u.says("queue create jobs --push http://"+address, "User:hooks, who set the push URL, lacks Read on group")
	u.allow("read group/jobs")
	b.admin("queue create jobs --push-concurrency 1") // does not lend the administrator's rights
	u.says("queue explain jobs", "lacks Read on topic")
	u.allow("read topic/jobs")
	expect("hello 1")
	b.admin("acl deny hooks read topic/jobs")
	u.says("queue describe jobs", "lacks Read on topic")
}

func TestQueuePushSendsOnlyTheTopicThatItsOwnerChose(t *testing.T) {
	address, expect := startEndpoint(t)
	b, create := startSecuredBroker(t), "queue create hooks --push http://"+address
	b.admin("config set cluster ottla.push.allow=" + address)
	b.admin(create + " --topic work --no-dead-letters")
	b.admin("queue create hooks --topic salaries") // as a member's subscription would
	b.admin("produce salaries")
	u := newQueueUser(b, "hooks", "read,alter-configs group/hooks", "delete topic/salaries", "read topic/work")
	u.says("queue explain hooks", `the push URL was set for topic "work"`)
	for line, refusal := range map[string]string{
		"config set group/hooks ottla.push.topic=salaries": "set ottla.push.url again",
		"config unset group/hooks ottla.push.topic":        "set ottla.push.url again",
		create: "name the topic to push",
	} {
		u.fails(refusal, u.as(u.name, u.password, line)...)
	}
	u.says(create+" --topic salaries", "lacks Read on topic")
	u.allow("read topic/salaries")
	expect("hello 1")
}

func TestQueuePushStopsWhenItsUserIsDeleted(t *testing.T) {
	address, expect := startEndpoint(t)
	b, create := startSecuredBroker(t), "queue create jobs --no-dead-letters --push http://"+address
	b.admin("config set cluster ottla.push.allow=" + address)
	newQueueUser(b, "hooks", "all group/jobs topic/jobs").says(create, "")
	b.admin("user set-password hooks")
	b.admin("produce jobs")
	expect("hello 1")

	b.admin("user delete hooks")
	namesake := newQueueUser(b, "hooks", "all group/jobs topic/jobs")
	const cause = "User:hooks, who set the push URL, has been deleted"
	namesake.says("queue create jobs --push-concurrency 1", "") // does not name the URL
	b.admin("produce jobs")
	namesake.says("queue explain jobs", cause)
	namesake.says(create, "")
	expect("hello 1")
}
