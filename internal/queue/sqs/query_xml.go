package sqs

import (
	"bufio"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"ottla/internal/queue/sqs/api"
)

const xmlNamespace = "http://queue.amazonaws.com/doc/2012-11-05/"

// xmlWriter streams a response of the Query protocol, because escaping can make a body five times as long.
// It ignores errors, which say only that the client has gone.
type xmlWriter struct {
	out       *bufio.Writer
	action    string
	requestID string
}

func respondInXML(w http.ResponseWriter, action string, response any) {
	x := startXML(w, http.StatusOK, action)
	// SDKs need the result of a receive even if it has no message.
	if _, empty := response.(api.Empty); !empty || action == receiveAction {
		x.write(action+"Result", reflect.ValueOf(response))
	}
	x.element("ResponseMetadata", x.writeRequestID)
	x.finish()
}

func refuseInXML(w http.ResponseWriter, e *api.Error, fault string) {
	x := startXML(w, e.Status, "Error")
	x.write("Error", reflect.ValueOf(struct{ Type, Code, Message, Detail string }{fault, e.Code, e.Message, ""}))
	x.writeRequestID()
	x.finish()
}

func startXML(w http.ResponseWriter, status int, action string) xmlWriter {
	w.Header().Set("Cache-Control", "no-store") // the request may be a GET
	x := xmlWriter{bufio.NewWriter(w), action, writeHeader(w, status, "text/xml; charset=utf-8")}
	x.raw(xml.Header, "<", action, `Response xmlns="`, xmlNamespace, `">`)
	return x
}

func (x xmlWriter) writeRequestID() { x.raw("<RequestId>", x.requestID, "</RequestId>") }

func (x xmlWriter) finish() {
	x.raw("</", x.action, "Response>\n")
	_ = x.out.Flush()
}

func (x xmlWriter) raw(parts ...string) {
	for _, part := range parts {
		_, _ = x.out.WriteString(part)
	}
}

func (x xmlWriter) element(name string, content func()) {
	x.raw("<", name, ">")
	content()
	x.raw("</", name, ">")
}

// write makes one element of v, or one of each item if v is a list or map.
func (x xmlWriter) write(name string, v reflect.Value) {
	switch v = reflect.Indirect(v); {
	case !v.IsValid(): // a nil pointer
	case v.Kind() == reflect.Struct:
		x.element(name, func() {
			for _, m := range membersOf(v.Type()) {
				if field := v.FieldByIndex(m.index); !m.optional || !field.IsZero() {
					x.write(m.queryName(x.action), field)
				}
			}
		})
	case v.Kind() == reflect.Map:
		byName := func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) }
		for _, key := range slices.SortedFunc(v.Seq(), byName) {
			x.element(name, func() {
				x.write(keyName(name), key)
				x.write("Value", v.MapIndex(key))
			})
		}
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		for i := range v.Len() {
			x.write(name, v.Index(i))
		}
	default: // EscapeText also escapes carriage returns, which a parser would turn into line feeds
		x.element(name, func() { _ = xml.EscapeText(x.out, scalarText(v.Interface())) })
	}
}

func scalarText(value any) []byte {
	switch value := value.(type) {
	case text:
		return value
	case []byte:
		return base64.StdEncoding.AppendEncode(nil, value)
	}
	return fmt.Append(nil, value)
}
