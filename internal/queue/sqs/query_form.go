package sqs

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"maps"
	"net/http"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"ottla/internal/queue/sqs/api"
)

// form has the parameters of a Query request, or those of one member of it.
type form []parameter

type parameter struct {
	name, value string
	rest        string // the part of name below the form's member
}

// readForm sets the action of a call, and how its request is decoded.
func readForm(c *api.Call, r *http.Request, body []byte) error {
	f, err := parseForm(r.URL.RawQuery, body)
	if err != nil {
		return err
	}
	action := f.under("Action")
	if len(action) == 0 {
		return api.MissingAction.Errorf("A request to SQS must contain the parameter Action.")
	}
	// A signature covers the cleaned path. One with a single segment is an endpoint's, and names no queue.
	if queue := path.Clean(r.URL.Path); len(f.under("QueueUrl")) == 0 && strings.Count(queue, "/") > 1 {
		f = append(f, parameter{"QueueUrl", queue, "QueueUrl"})
	}
	c.Decode = func(request any) error {
		c.Decode = nil // so that a parked poll does not keep the form
		return f.decode(c.Action, "", reflect.ValueOf(request).Elem())
	}
	return action.decodeScalar(&c.Action)
}

func parseForm(query string, body []byte) (f form, _ error) {
	if strings.Contains(query, ";") { // net/url drops such a parameter, so the signature would not cover it
		return nil, api.MalformedQueryString.Errorf("A semicolon in the URL must be written as %%3B.")
	}
	body = bytes.TrimRight(body, "\r\n") // an editor's line end is not a part of the last value
	if strings.Count(query, "&")+bytes.Count(body, []byte("&")) >= maxValues {
		return nil, api.InvalidParameterValue.Errorf("The request has more than %d parameters.", maxValues)
	}
	for _, source := range [][]byte{[]byte(query), body} {
		for pair := range bytes.SplitSeq(source, []byte("&")) {
			rawName, rawValue, _ := strings.Cut(string(pair), "=")
			name, nameErr := url.QueryUnescape(rawName)
			value, err := url.QueryUnescape(rawValue)
			if err = cmp.Or(nameErr, err); err != nil {
				return nil, api.MalformedQueryString.Errorf("The parameter %.256q cannot be decoded: %v.", rawName, err)
			}
			if name != "" {
				f = append(f, parameter{name, value, name})
			}
		}
	}
	return f, nil
}

// under returns the parameters of the member that has one of these names.
func (f form) under(names ...string) (member form) {
	for _, p := range f {
		if first, rest, _ := strings.Cut(p.rest, "."); slices.Contains(names, first) {
			member = append(member, parameter{p.name, p.value, rest})
		}
	}
	return member
}

// items splits a list or map. Indexes only give the order, so gaps cost nothing, and a single item needs none.
func (f form) items() (items []form, _ error) {
	byIndex := map[uint64]form{}
	for _, p := range f {
		first, rest, _ := strings.Cut(p.rest, ".")
		index, err := strconv.ParseUint(first, 10, 64)
		switch {
		case err == nil:
			p.rest = rest
		case strings.IndexAny(first, "+-0123456789") == 0:
			return nil, api.MalformedQueryString.Errorf("The parameter %.256q has an invalid index.", p.name)
		case p.rest == "" && p.value == "": // how SDKs write an empty list
			continue
		}
		byIndex[index] = append(byIndex[index], p)
	}
	for _, index := range slices.Sorted(maps.Keys(byIndex)) {
		items = append(items, byIndex[index])
	}
	return items, nil
}

// decode fills v, which is the member with this name. As in JSON, unknown members are ignored.
func (f form) decode(action, name string, v reflect.Value) error {
	switch t := v.Type(); {
	case len(f) == 0:
		return nil
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		return f.decode(action, name, v.Elem())
	case t.Kind() == reflect.Struct:
		for _, m := range membersOf(t) {
			name := m.queryName(action)
			// The JSON name counts too, so that Tags.1.Key is not dropped silently.
			if err := f.under(name, m.jsonName).decode(action, name, v.FieldByIndex(m.index)); err != nil {
				return err
			}
		}
		return nil
	case t.Kind() == reflect.Map, t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
		items, err := f.items()
		for i := 0; i < len(items) && err == nil; i++ {
			err = items[i].addTo(action, name, v)
		}
		return err
	}
	return f.decodeScalar(v.Addr().Interface())
}

// addTo decodes one item of the list or map v.
func (f form) addTo(action, name string, v reflect.Value) error {
	item := reflect.New(v.Type().Elem()).Elem()
	if v.Kind() == reflect.Slice {
		err := f.decode(action, name, item)
		v.Set(reflect.Append(v, item))
		return err
	}
	keys, values := f.under(keyName(name)), f.under("Value")
	if len(keys) == 0 || len(values) == 0 {
		return api.MissingParameter.Errorf("The item with the parameter %.256q must have a %s and a Value.",
			f[0].name, keyName(name))
	}
	if v.IsNil() {
		v.Set(reflect.MakeMap(v.Type()))
	}
	var key string
	err := cmp.Or(keys.decodeScalar(&key), values.decode(action, name, item))
	if err == nil && v.MapIndex(reflect.ValueOf(key)).IsValid() {
		return api.InvalidParameterValue.Errorf("The %s %.256q is given twice.", name, key)
	}
	v.SetMapIndex(reflect.ValueOf(key), item)
	return err
}

func (f form) decodeScalar(into any) (err error) {
	p, rule := f[0], "Must be an integer"
	// A signature does not cover the order of a URL's parameters, so the order must not choose between values.
	if slices.ContainsFunc(f, func(other parameter) bool { return other.rest != "" || other.value != p.value }) {
		return api.MalformedQueryString.Errorf("The parameter %.256q must be a single value.", p.name)
	}
	switch into := into.(type) {
	case *text:
		*into = text(p.value)
	case *string:
		*into = p.value
		if !utf8.ValidString(p.value) {
			err, rule = strconv.ErrSyntax, "Must be UTF-8"
		}
	case *[]byte:
		*into, err = base64.StdEncoding.DecodeString(p.value)
		rule = "Must be base64"
	case *int:
		*into, err = strconv.Atoi(p.value)
	case *int64:
		*into, err = strconv.ParseInt(p.value, 10, 64)
	default:
		return api.UnsupportedOperation.Errorf("The parameter %.256q needs the JSON protocol.", p.name)
	}
	if err != nil {
		return api.Invalid(p.name[:min(len(p.name), 256)], p.value[:min(len(p.value), 256)], rule)
	}
	return nil
}
