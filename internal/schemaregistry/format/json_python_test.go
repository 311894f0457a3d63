package format

import (
	"reflect"
	"testing"
)

func TestStrictJSON(t *testing.T) {
	for text, want := range map[string]string{
		`{"a": NaN, "b": [Infinity,-Infinity]}`: `{"a": "NaN", "b": ["Infinity","-Infinity"]}`,
		`["NaN", "\"NaN\\", NaN]`:               `["NaN", "\"NaN\\", "NaN"]`,
		`7`:                                     `7`,
		`NaN`:                                   "", `{NaN : 1}`: "", `[-NaN]`: "", `[1NaN]`: "", `[NaNNaN]`: "", `[nan]`: "", `[NaN`: "", `[NaN] x`: "", `[-]`: "",
	} {
		got, ok := StrictJSON([]byte(text))
		if ok != (want != "") || ok && string(got) != want {
			t.Errorf("%s: %s, %t; want %s", text, got, ok, want)
		}
		if d := scanPythonJSON([]byte(text)); (d != nil) != ok {
			t.Errorf("%s: the scanner disagrees", text)
		}
	}
}

func TestNaNWithASchemaIsReadButNotAccepted(t *testing.T) {
	s, payload := new(jsonSchema), []byte(`{"a": NaN, "b": "x"}`)
	typed, err := s.DecodeTyped(payload)
	typed.Hide(func(string) bool { return false }, "")
	standard, _ := s.Decode(payload)
	const want = `{"a":"NaN","b":"x"}`
	if err != nil || string(typed.JSON) != want || string(standard) != want || !reflect.DeepEqual(typed.Tree(), map[string]any{"a": Double("NaN"), "b": "x"}) {
		t.Errorf("%s, %s, %#v, %v", standard, typed.JSON, typed.Tree(), err)
	}
	if s.Validate(payload) == nil {
		t.Error("NaN is valid")
	}
}
