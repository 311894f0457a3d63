package clientmetrics

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"google.golang.org/protobuf/encoding/protowire"
)

// The bounds of one push. What is beyond them is dropped.
const (
	maxPoints = 2000
	maxLabels = 8
	maxText   = 255 // bytes
)

// Point is one value of a metric.
type Point struct {
	Name string `json:"name"`
	// Labels ascend by name. The names are distinct and valid for Prometheus.
	Labels []Label `json:"labels,omitempty"`
	// Value is finite.
	Value float64 `json:"value"`
}

// Label is an attribute of a Point.
type Label struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

func (p Point) compare(q Point) int {
	return cmp.Or(cmp.Compare(p.Name, q.Name), slices.CompareFunc(p.Labels, q.Labels, func(x, y Label) int {
		return cmp.Or(cmp.Compare(x.Name, y.Name), cmp.Compare(x.Value, y.Value))
	}))
}

// The numbers of the fields of OpenTelemetry's metrics.proto that are read.
const (
	dataResources, resourceScopes, scopeMetrics = 1, 2, 2
	metricName, metricGauge, metricSum          = 1, 5, 7
	numberPoints                                = 1
	pointDouble, pointInt, pointAttributes      = 4, 6, 7
	attributeKey, attributeValue                = 1, 2
	valueString, valueInt                       = 1, 3
)

// decode reads the gauges and sums of a MetricsData message: sorted, each series
// once. size is about their memory in bytes.
//
// Rejected: OpenTelemetry's generated types. They build the whole message, and a
// hostile one takes a hundred times its size.
func decode(data []byte, wanted func(metric string) bool) (points []Point, size int, ok bool) {
	var d decoder
	for resource := range d.fields(data, dataResources) {
		for scope := range d.fields(resource, resourceScopes) {
			for metric := range d.fields(scope, scopeMetrics) {
				if name := short(d.last(metric, metricName)); name != "" && wanted(name) {
					d.numbers(name, d.last(metric, metricGauge))
					d.numbers(name, d.last(metric, metricSum))
				}
			}
		}
	}
	slices.SortFunc(d.points, Point.compare)
	return slices.CompactFunc(d.points, func(p, q Point) bool { return p.compare(q) == 0 }), d.size, !d.malformed
}

type decoder struct {
	points    []Point
	size      int
	malformed bool
}

// fields yields the encoded values of the fields of one number, without a length.
func (d *decoder) fields(message []byte, want protowire.Number) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(message) > 0 {
			number, kind, tag := protowire.ConsumeTag(message)
			n := -1
			if tag >= 0 && kind != protowire.StartGroupType {
				n = protowire.ConsumeFieldValue(number, kind, message[tag:])
			}
			if n < 0 {
				d.malformed = true
				return
			}
			value := message[tag : tag+n]
			if message = message[tag+n:]; kind == protowire.BytesType {
				value, _ = protowire.ConsumeBytes(value)
			}
			if number == want && !yield(value) {
				return
			}
		}
	}
}

// last returns the value of a field that is not repeated, nil if it is absent.
func (d *decoder) last(message []byte, number protowire.Number) (last []byte) {
	for value := range d.fields(message, number) {
		last = value
	}
	return last
}

// numbers reads a Gauge or a Sum.
func (d *decoder) numbers(name string, message []byte) {
	for point := range d.fields(message, numberPoints) {
		bits, _ := protowire.ConsumeFixed64(d.last(point, pointDouble))
		value := math.Float64frombits(bits)
		if whole, n := protowire.ConsumeFixed64(d.last(point, pointInt)); n > 0 {
			value = float64(int64(whole))
		}
		if len(d.points) < maxPoints && !math.IsNaN(value) && !math.IsInf(value, 0) {
			d.size += 96 + len(name)
			d.points = append(d.points, Point{name, d.labels(point), value})
		}
	}
}

func (d *decoder) labels(point []byte) (labels []Label) {
	for attribute := range d.fields(point, pointAttributes) {
		value := d.last(attribute, attributeValue)
		l := Label{labelName(short(d.last(attribute, attributeKey))), short(d.last(value, valueString))}
		if whole, n := protowire.ConsumeVarint(d.last(value, valueInt)); n > 0 {
			l.Value = strconv.FormatInt(int64(whole), 10)
		}
		if l.Name != "" && l.Value != "" && len(labels) < maxLabels {
			labels, d.size = append(labels, l), d.size+64+len(l.Name)+len(l.Value)
		}
	}
	slices.SortFunc(labels, func(x, y Label) int { return cmp.Compare(x.Name, y.Name) })
	return slices.CompactFunc(labels, func(x, y Label) bool { return x.Name == y.Name })
}

// labelName makes a name valid for Prometheus. It returns "" for the labels that
// the broker sets itself.
func labelName(key string) string {
	name := strings.TrimLeft(strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' {
			return r
		}
		return '_'
	}, key), "_0123456789")
	if name == "metric" || IsSelector(name) {
		return ""
	}
	return name
}

// short copies a client's text, cut to maxText. What is not printable becomes "?".
func short[T string | []byte](text T) string {
	return strings.Clone(strings.Map(func(r rune) rune {
		if r == unicode.ReplacementChar || !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, string(text[:min(len(text), maxText)])))
}
