package deploy

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// object is a YAML or JSON object. Its methods take a path with dots, and return nothing
// for what is missing.
type object map[string]any

type objects []object

func parse(text string) (all objects) {
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var o object
		err := decoder.Decode(&o)
		if errors.Is(err, io.EOF) {
			return all
		}
		all = append(all, must(o, err))
	}
}

func (all objects) all(kind string) objects {
	return slices.DeleteFunc(slices.Clone(all), func(o object) bool { return o["kind"] != kind })
}

func (all objects) where(path, value string) object {
	return all[slices.IndexFunc(all, func(o object) bool { return o.text(path) == value })]
}

func (o object) value(path string) (v any) {
	for key := range strings.SplitSeq(path, ".") {
		v = o[key]
		o, _ = v.(object)
	}
	return v
}

func (o object) at(path string) object {
	inner, _ := o.value(path).(object)
	return inner
}

func (o object) text(path string) string {
	if v := o.value(path); v != nil {
		return fmt.Sprint(v)
	}
	return ""
}

func (o object) list(path string) (all objects) {
	list, _ := o.value(path).([]any)
	for _, item := range list {
		all = append(all, item.(object))
	}
	return all
}
