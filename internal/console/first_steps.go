package console

import (
	"cmp"
	"slices"
)

const (
	firstStepsPath = Prefix + "start"
	// firstTopic is fixed, so that no button or snippet suggests a write to an application's topic.
	firstTopic = "greetings"
)

// firstSteps is the argument of the template "first-steps".
type firstSteps struct {
	Topic               string
	HasTopic, HasRecord bool
	Connection          *connection // nil if the node has no listener that a client can use
	Connections         []tab
	Clients             []tab
	Run, Code           string // of the chosen client
}

func showFirstSteps(r *request) error {
	topics, err := r.readTopics()
	if err != nil {
		return err
	}
	steps, err := r.firstSteps(topics)
	if err != nil {
		return err
	}
	return r.render(page{
		Template: "start", Section: "overview", Title: "First steps", Crumbs: []crumb{{"Overview", "/"}}, Data: steps,
	})
}

func (r *request) firstSteps(topics []*topicLayout) (_ *firstSteps, err error) {
	s := &firstSteps{Topic: firstTopic}
	if i := slices.IndexFunc(topics, func(t *topicLayout) bool { return t.Name == firstTopic }); i >= 0 {
		r.readOffsets(topics[i].Partitions, 0)
		s.HasTopic, s.HasRecord = true, topics[i].Totals().Records > 0
	}
	connections := r.connections()
	if len(connections) == 0 {
		return s, nil
	}
	var client *snippet
	s.Connection, s.Connections = chooseStep(r, "via", connections, connection.label)
	client, s.Clients = chooseStep(r, "client", snippets, func(s snippet) string { return s.client })
	s.Run = client.run
	s.Code, err = client.code(s.Connection)
	return s, err
}

// chooseStep returns the option whose label is in a parameter, or else the first, and a link to each option.
func chooseStep[T any](r *request, parameter string, options []T, label func(T) string) (_ *T, links []tab) {
	chosen := max(0, slices.IndexFunc(options, func(o T) bool { return label(o) == r.arg(parameter) }))
	for i, o := range options {
		target := withQuery(firstStepsPath, r.http.URL.Query(), []any{parameter, label(o)})
		links = append(links, tab{label(o), target, i == chosen})
	}
	return &options[chosen], links
}

// connections lists each of this node's listeners for clients, once for each of its SASL mechanisms.
func (r *request) connections() (all []connection) {
	for _, address := range (view{r: r}).ClientAddresses(int32(r.console.Node), "") {
		login := r.console.Logins[address.Listener]
		c := connection{
			Listener: address.Listener, Address: address.Address, Protocol: cmp.Or(address.Protocol, "PLAINTEXT"),
			Certificate: login.Certificate,
		}
		if c.Protocol == "PLAINTEXT" || c.Protocol == "SSL" {
			all = append(all, c)
		}
		for _, c.Mechanism = range login.Mechanisms {
			all = append(all, c)
		}
	}
	return all
}
