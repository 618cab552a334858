package access

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Password is that of every user.
const Password = "acl-password"

// patience turns a hang into a failure.
const patience = time.Minute

// Conn sends one request at a time, in the version that it is told, and never retries.
type Conn struct {
	net.Conn
	t        testing.TB
	clientID string
}

// Login logs in with SASL/PLAIN. The connection closes with the test at the latest.
func Login(t testing.TB, nc net.Conn, name string) *Conn {
	t.Helper()
	t.Cleanup(func() { _ = nc.Close() })
	c := &Conn{Conn: nc, t: t, clientID: "access"}
	c.MustSucceed(1, &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
	c.MustSucceed(1, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + name + "\x00" + Password)})
	return c
}

// Ask sends req and returns the response. It ends the test if there is none.
func (c *Conn) Ask(version int16, req kmsg.Request) kmsg.Response {
	c.t.Helper()
	c.Send(version, req)
	return c.Receive(req)
}

// MustSucceed is Ask for a request whose response may hold no error.
func (c *Conn) MustSucceed(version int16, req kmsg.Request) kmsg.Response {
	c.t.Helper()
	resp := c.Ask(version, req)
	if codes := Inspect(resp).Codes; len(codes) > 0 {
		c.t.Fatalf("%s: error codes %v in %+v", kmsg.NameForKey(req.Key()), codes, resp)
	}
	return resp
}

// Eventually repeats a request until its response has no error and satisfies done, if that is given.
func (c *Conn) Eventually(version int16, req kmsg.Request, done func(kmsg.Response) bool) kmsg.Response {
	c.t.Helper()
	for giveUp, again := time.After(patience), time.Tick(10*time.Millisecond); ; {
		resp := c.Ask(version, req)
		if len(Inspect(resp).Codes) == 0 && (done == nil || done(resp)) {
			return resp
		}
		select {
		case <-again:
		case <-giveUp:
			c.t.Fatalf("%s is still answered with %.500v", kmsg.NameForKey(req.Key()), fmt.Sprint(resp))
		}
	}
}

// Send writes a request.
func (c *Conn) Send(version int16, req kmsg.Request) {
	c.t.Helper()
	req.SetVersion(version)
	_ = c.SetDeadline(time.Now().Add(patience)) // the write fails if this does
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.clientID)).AppendRequest(nil, req, 1)
	if _, err := c.Write(frame); err != nil {
		c.t.Fatalf("sending %s: %v", kmsg.NameForKey(req.Key()), err)
	}
}

// Receive reads the response to a request that was sent.
func (c *Conn) Receive(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	resp, err := c.receive(req)
	if err != nil {
		c.t.Fatalf("response to %s v%d: %v", kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
	return resp
}

func (c *Conn) receive(req kmsg.Request) (kmsg.Response, error) {
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(c, frame); err != nil {
		return nil, err
	}
	header := 4
	if req.IsFlexible() && req.Key() != int16(kmsg.ApiVersions) {
		header++ // no tags
	}
	resp := req.ResponseKind()
	return resp, resp.ReadFrom(frame[header:])
}

// Contents is what a response holds at any depth.
type Contents struct {
	Codes      []int16 // the error codes other than 0
	Strings    []string
	Operations []int32 // the bit fields of authorized operations that are filled in
	Tags       int     // tagged fields that Kafka's protocol does not define
}

// Inspect walks a response.
func Inspect(resp kmsg.Response) (c Contents) {
	c.add("", reflect.ValueOf(resp))
	return c
}

func (c *Contents) add(name string, v reflect.Value) {
	switch kind := v.Kind(); {
	case name == "ErrorCode" && v.Int() != 0:
		c.Codes = append(c.Codes, int16(v.Int()))
	case (name == "AuthorizedOperations" || name == "ClusterAuthorizedOperations") && v.Int() >= 0:
		c.Operations = append(c.Operations, int32(v.Int()))
	case name == "UnknownTags":
		v.Addr().Interface().(*kmsg.Tags).Each(func(_ uint32, value []byte) {
			c.Tags, c.Strings = c.Tags+1, append(c.Strings, string(value))
		})
	case kind == reflect.String:
		c.Strings = append(c.Strings, v.String())
	case kind == reflect.Pointer && !v.IsNil():
		c.add(name, v.Elem())
	case kind == reflect.Struct:
		for i, name := range fieldNames(v.Type()) {
			c.add(name, v.Field(i))
		}
	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		for i := range v.Len() {
			c.add("", v.Index(i))
		}
	}
}

// fieldsByType caches fieldNames, which would otherwise take most of the matrix's time.
var fieldsByType sync.Map

func fieldNames(t reflect.Type) []string {
	if names, known := fieldsByType.Load(t); known {
		return names.([]string)
	}
	var names []string
	for field := range t.Fields() {
		names = append(names, field.Name)
	}
	fieldsByType.Store(t, names)
	return names
}
