package link

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"
)

// The first answers are those of released nodes, so they must not change.
func TestOnlyAnEarlierReleaseIsTakenForOne(t *testing.T) {
	answer := func(err error) string {
		text, _ := json.Marshal(Failure(err))
		return string(text)
	}
	for text, want := range map[string]bool{
		`{"error":"broker 1 does not know the command \"truncate\": use the same release for both"}`:                  true, // 0.4.0
		`{"error":"broker 1 does not know the command \"first-positions\": use the same release for both"}`:           true,
		`{"error":"broker 12 does not know the command \"set-back\": use the same release for both"}`:                 true,
		`{"error":"broker 12 runs Ottla 0.4.0 or earlier, or Apache Kafka: upgrade it first"}`:                        true, // 0.5.0 to 0.7.0
		`{"error":"the controller runs an earlier release, which cannot cut off the end of a log: upgrade it first"}`: true, // 0.5.0
		`{"error":"the controller runs an earlier release, which cannot truncate a log: upgrade it first"}`:           true, // 0.6.0 and 0.7.0
		`{"error":"any words","earlier_release":true}`:                                                                true,

		answer(fmt.Errorf("wrapped: %w", ReleaseError("any words"))):                                                   true,
		answer(errors.New("the disk is too small: upgrade it first")):                                                  false,
		answer(errors.New(`broker 1 does not know the command "undo": use the same release for both`)):                 false,
		answer(errors.New("the source says: broker 1 runs Ottla 0.4.0 or earlier, or Apache Kafka: upgrade it first")): false,
		answer(errors.New("broker 1 runs Ottla 0.4.0 or earlier, or Apache Kafka: upgrade it first, or wait")):         false,
	} {
		var r Result
		if err := json.Unmarshal([]byte(text), &r); err != nil || r.Err().Error() != r.Error || errors.As(r.Err(), new(ReleaseError)) != want {
			t.Errorf("%s gives %#v, %v", text, r.Err(), err)
		}
	}
}
