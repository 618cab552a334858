package demo

// This file makes up the shop's records.

import (
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kgo"
)

const orderSchema = `{"type": "record", "name": "Order", "namespace": "shop", "fields": [
  {"name": "id", "type": "long"},
  {"name": "customer", "type": "string"},
  {"name": "city", "type": "string"},
  {"name": "product", "type": "string"},
  {"name": "quantity", "type": "int"},
  {"name": "total", "type": "double"}
]}`

var customers = []struct{ name, city string }{
	{"amara", "Lagos"}, {"bruno", "São Paulo"}, {"chen", "Taipei"}, {"dana", "Toronto"}, {"elif", "Izmir"},
	{"franz", "Prague"}, {"greta", "Malmö"}, {"hana", "Osaka"}, {"ines", "Porto"}, {"jay", "Pune"},
}

var products = []struct {
	name  string
	cents int
}{{"notebook", 650}, {"pencil", 120}, {"ink", 890}, {"fountain pen", 4200}, {"desk lamp", 5990}}

func (s *shop) newOrder(id int) (*kgo.Record, error) {
	customer := customers[rand.N(len(customers))]
	product := products[min(rand.N(len(products)), rand.N(len(products)))] // the first ones sell best
	quantity := 1 + rand.N(4)
	value, err := s.encoder.Encode(fmt.Appendf(nil,
		`{"id": %d, "customer": %q, "city": %q, "product": %q, "quantity": %d, "total": %.2f}`,
		id, customer.name, customer.city, product.name, quantity, float64(quantity*product.cents)/100))
	return &kgo.Record{Topic: ordersTopic, Key: []byte(customer.name), Value: value}, err
}

func newEmail(orderID int, customer []byte) *kgo.Record {
	value := fmt.Appendf(nil, `{"to": "%s@example.com", "subject": "How was your order %d?"}`, customer, orderID)
	return &kgo.Record{Topic: emailQueue, Value: value}
}
