// Package client queries and changes a Kafka cluster and its schema registry. The
// command line and the console are built on it. It prints nothing, and works with any
// Kafka.
//
// Most functions take a franz-go client and return typed results. Their JSON is the
// output of the commands, so a field's JSON name must not change. An error means that
// the whole call failed. An item that failed alone has a Problem, or is listed as a
// Failure.
//
// Each file has one subject. Start reading at topics.go, and at PlanRead and package
// fetch for records.
package client

// Deref returns "" for nil.
func Deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// List replaces nil with an empty slice, so that JSON has [].
func List[T any](items []T) []T {
	if items == nil {
		return []T{}
	}
	return items
}
