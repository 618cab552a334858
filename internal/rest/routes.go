package rest

import (
	"maps"
	"net/url"
	"slices"
	"strings"
)

type handler func(*request) error

type methods map[string]handler

const (
	topicPath     = "/topics/{topic}"
	partitionPath = topicPath + "/partitions/{partition}"
	instancePath  = "/consumers/{group}/instances/{instance}"
)

var routes = []struct {
	path string
	methods
}{
	{topicPath, methods{"GET": v2(getTopic), "POST": v2(produceV2)}},
	{topicPath + "/records", methods{"GET": readPlain, "POST": producePlain}},
	{"/v3/clusters/{cluster}/topics/{topic}/records", methods{"POST": produceV3}},
	{"/v3/clusters", methods{"GET": listClusters}},
	{"", methods{"GET": v2(func(r *request) error { return r.ok(struct{}{}) })}},
	{"/brokers", methods{"GET": v2(listBrokers)}},
	{"/topics", methods{"GET": v2(listTopics)}},
	{topicPath + "/partitions", methods{"GET": v2(listPartitions)}},
	{partitionPath, methods{"GET": v2(getPartition), "POST": v2(produceV2)}},
	{partitionPath + "/offsets", methods{"GET": v2(getOffsets)}},
	{"/consumers/{group}", methods{"POST": v2(createInstance)}},
	{instancePath, methods{"DELETE": ofInstance(deleteInstance)}},
	{instancePath + "/records", methods{"GET": ofInstance(poll)}},
	{instancePath + "/subscription", methods{
		"GET": ofInstance(getSubscription), "POST": ofInstance(subscribe), "DELETE": ofInstance(unsubscribe),
	}},
	{instancePath + "/assignments", methods{"GET": ofInstance(getAssignments), "POST": ofInstance(assign)}},
	{instancePath + "/offsets", methods{"GET": ofInstance(getCommitted), "POST": ofInstance(commit)}},
	{instancePath + "/positions", methods{"POST": ofInstance(seek)}},
	{instancePath + "/positions/beginning", methods{"POST": ofInstance(seekToBeginning)}},
	{instancePath + "/positions/end", methods{"POST": ofInstance(seekToEnd)}},
}

// route ignores doubled and trailing slashes, which clients produce when they join URLs. http.ServeMux would redirect.
func route(r *request) error {
	segments := strings.FieldsFunc(r.URL.EscapedPath(), isSlash)[1:]
	for _, route := range routes {
		if !r.matches(route.path, segments) {
			continue
		}
		if h := route.methods[r.Method]; h != nil {
			r.route = r.Method + " " + prefix + route.path
			return r.run(h)
		}
		allowed := strings.Join(slices.Sorted(maps.Keys(route.methods)), ", ")
		r.w.Header().Set("Allow", allowed)
		return errorf(wrongMethod, "This path takes only %s.", allowed)
	}
	return errorf(notFound, "There is no such path. The REST API has Confluent's v2, the records of v3, and "+
		"%s/topics/TOPIC/records.", prefix)
}

func isSlash(r rune) bool { return r == '/' }

// matches sets the path's values if it has the pattern.
func (r *request) matches(pattern string, segments []string) bool {
	if strings.Count(pattern, "/") != len(segments) {
		return false
	}
	parts := strings.FieldsFunc(pattern, isSlash)
	if !slices.EqualFunc(parts, segments, func(part, segment string) bool { return part == segment || part[0] == '{' }) {
		return false
	}
	for i, part := range parts {
		if part[0] == '{' {
			value, _ := url.PathUnescape(segments[i]) // an escaped path is valid
			r.SetPathValue(strings.Trim(part, "{}"), value)
		}
	}
	return true
}

func (r *request) run(h handler) error {
	client, release, err := r.s.clients.borrow(r.user)
	if err != nil {
		return err
	}
	defer release()
	defer r.beginOperation()()
	r.client = client
	return h(r)
}
