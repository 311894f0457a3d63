package cli

import (
	"cmp"

	"ottla/internal/placement"
	"ottla/internal/textfile"
)

// parseReassignment reads the file of kafka-reassign-partitions, or a printed plan.
func parseReassignment(content []byte) ([]placement.Partition, error) {
	v, err := textfile.ParseJSON(content)
	if err != nil {
		return nil, err
	}
	plan, err := v.Object("version", "partitions", "plan_warnings")
	if err != nil {
		return nil, err
	}
	if version := plan.Field("version"); !version.Missing() {
		if n, err := version.Int(32); n != 1 {
			return nil, cmp.Or(err, version.Errorf("only version 1 is known"))
		}
	}
	return parseArray(plan.Field("partitions"), parseReassigned)
}

func parseReassigned(v textfile.Value) (placement.Partition, error) {
	o, err := v.Object("topic", "partition", "replicas", "log_dirs", "from", "bytes", "copied_bytes")
	if err != nil {
		return placement.Partition{}, err
	}
	topic, errTopic := o.Field("topic").Text()
	index, errIndex := parseInt32(o.Field("partition"))
	replicas, errReplicas := parseArray(o.Field("replicas"), parseInt32)
	if dirs := o.Field("log_dirs"); dirs.IsSet() {
		_, err = parseArray(dirs, func(dir textfile.Value) ([]byte, error) {
			name, err := dir.Text()
			if err == nil && string(name) != "any" {
				err = dir.Errorf(`this command supports only "any" in log_dirs. To choose log dirs, use kafka-reassign-partitions`)
			}
			return name, err
		})
	}
	return placement.Partition{Topic: string(topic), Index: index, Replicas: replicas}, cmp.Or(errTopic, errIndex, errReplicas, err)
}

func parseInt32(v textfile.Value) (int32, error) {
	n, err := v.Int(32)
	return int32(n), err
}

func parseArray[T any](v textfile.Value, parse func(textfile.Value) (T, error)) ([]T, error) {
	entries, err := v.Array()
	all := make([]T, len(entries))
	for i := 0; err == nil && i < len(all); i++ {
		all[i], err = parse(entries[i])
	}
	return all, err
}
