package compat

import (
	"reflect"
	"regexp"
	"strings"
	"testing"

	"ottla/internal/diagnosis"
	"ottla/internal/facts"
)

// observedField matches the JSON fields whose presence depends on what a node has happened to see by then.
var observedField = regexp.MustCompile(`^ottla (group lag|(group|topic|txn) describe|client top) \S*\.(diagnoses|notes|history|incomplete|blocked|refusal|readers|writers|events\[\])`)

// TestObservedFields lists those fields by their types, because TestOutput cannot rely on seeing them.
func TestObservedFields(t *testing.T) {
	fields := entries{}
	var add func(path string, of reflect.Type)
	add = func(path string, of reflect.Type) {
		switch kind := of.Kind(); {
		case kind == reflect.Pointer:
			add(path, of.Elem())
		case kind == reflect.Slice:
			add(path+"[]", of.Elem())
		case kind != reflect.Struct:
			fields[path+" "+kind.String()] = true
		case of.PkgPath() == "time":
			fields[path+" time"] = true
		default:
			for f := range of.Fields() {
				name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
				add(strings.TrimSuffix(path+"."+name, "."), f.Type)
			}
		}
	}
	add("", reflect.TypeFor[diagnosis.Result]())
	add(".events", reflect.TypeFor[[]facts.Event]())
	add(".history", reflect.TypeFor[facts.LagSeries]())
	add(".clients", reflect.TypeFor[[]facts.ClientLoad]())
	add(".readers", reflect.TypeFor[[]facts.TopicClient]())
	checkList(t, "observed.txt", fields)
}
