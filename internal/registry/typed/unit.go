package typed

// Unit tells apart values of one Kind that must not share a column. Tables store these texts.
type Unit string

// The units. Most types have none.
const (
	JSON   Unit = "json"
	Days   Unit = "days"
	Millis Unit = "millis"
	Micros Unit = "micros"
	Nanos  Unit = "nanos"
)

// JSONText returns the type of a string that holds a value's JSON form.
func JSONText() Type { return Type{Kind: String, Unit: JSON} }

// ConnectType is the name that a schema of Kafka Connect gives a type, with the parameters of a decimal, and
// in JSON the default of a string.
type ConnectType struct{ Name, Precision, Scale, Default string }

// ConnectUnit returns the unit of an integer whose Kafka Connect schema has a name. Debezium changes only that name
// when the precision of a database's column changes.
func ConnectUnit(name string) Unit {
	switch name {
	case "io.debezium.time.Date":
		return Days
	case "io.debezium.time.Time", "io.debezium.time.Timestamp", "org.apache.kafka.connect.data.Time":
		return Millis
	case "io.debezium.time.MicroTime", "io.debezium.time.MicroTimestamp", "io.debezium.time.MicroDuration":
		return Micros
	case "io.debezium.time.NanoTime", "io.debezium.time.NanoTimestamp", "io.debezium.time.NanoDuration":
		return Nanos
	}
	return ""
}
