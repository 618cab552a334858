package server

// This file lets a Dispatcher see and change the responses of another. Only the nodes for tests do that.

// Intercept has d dispatch the call, and calls edit once its response is complete. edit may change Reply, and may
// wait, which holds back the connection's later responses. Dispatch only.
func (c *Call) Intercept(d Dispatcher, edit func()) {
	d.Dispatch(c)
	switch c.outcome {
	case replyNow:
		c.returnBuildToken()
		c.Conn.reader.pause()
		defer c.Conn.reader.resume()
		edit()
	case replyLater:
		c.finisher = editor{c.finisher, edit}
	}
}

type editor struct {
	Finisher
	edit func()
}

func (e editor) Finish(c *Call) {
	e.Finisher.Finish(c)
	if c.finished && c.Alive() {
		e.edit()
	}
}

// Bytes returns a copy of the body, ranges included.
func (r *Reply) Bytes() ([]byte, error) {
	body, own, done := make([]byte, 0, r.Len()), r.Buf(), 0
	for _, part := range r.ranges {
		body, done = append(body, own[done:part.at]...), part.at
		if _, err := part.source.ReadAt(body[len(body):len(body)+part.size], part.pos); err != nil {
			return nil, err
		}
		body = body[:len(body)+part.size]
	}
	return append(body, own[done:]...), nil
}
