package protocol

import (
	"reflect"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// EachError calls visit for each error code in a response other than NONE, at any depth. message is empty if
// the response has none. It allocates only for the first response of a type.
func EachError(resp kmsg.Response, visit func(code Code, message string)) {
	v := reflect.Indirect(reflect.ValueOf(resp))
	fields, known := errorFieldsByType.Load(v.Type())
	if !known {
		fields, _ = errorFieldsByType.LoadOrStore(v.Type(), errorFieldsOf(v.Type()))
	}
	fields.(*errorFields).each(v, visit)
}

var errorFieldsByType sync.Map

// errorFields says where a structure has error codes, by the indexes of its fields.
type errorFields struct {
	codes []errorField
	lists []errorList
}

// errorField has no message if that index is nil.
type errorField struct{ code, message []int }

type errorList struct {
	index []int
	item  *errorFields
}

func errorFieldsOf(t reflect.Type) *errorFields {
	fields := new(errorFields)
	for _, f := range reflect.VisibleFields(t) {
		if prefix, ok := strings.CutSuffix(f.Name, "ErrorCode"); ok {
			message, _ := t.FieldByName(prefix + "ErrorMessage")
			fields.codes = append(fields.codes, errorField{f.Index, message.Index})
		} else if f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct {
			if item := errorFieldsOf(f.Type.Elem()); len(item.codes)+len(item.lists) > 0 {
				fields.lists = append(fields.lists, errorList{f.Index, item})
			}
		}
	}
	return fields
}

func (fields *errorFields) each(v reflect.Value, visit func(Code, string)) {
	for _, f := range fields.codes {
		if code := Code(v.FieldByIndex(f.code).Int()); code != None {
			visit(code, f.text(v))
		}
	}
	for _, l := range fields.lists {
		list := v.FieldByIndex(l.index)
		for i := range list.Len() {
			l.item.each(list.Index(i), visit)
		}
	}
}

func (f errorField) text(v reflect.Value) string {
	if message := reflect.Indirect(v.FieldByIndex(f.message)); message.Kind() == reflect.String {
		return message.String()
	}
	return ""
}
