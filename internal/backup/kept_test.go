package backup

import (
	"errors"
	"fmt"
	"testing"

	"ottla/internal/protocol"
)

// A failure that counted as "nothing is lost" would let the last point with the lost records expire.
func TestOnlyRelease030NeedNotTellItsLosses(t *testing.T) {
	const of030 = "this Ottla does not know the backup request %d; upgrade it"
	for sent, want := range map[error]bool{
		fmt.Errorf(of030, kindLost):              true,
		fmt.Errorf(of030, kindLost+1):            false,
		fmt.Errorf("broker 2: "+of030, kindLost): false,
		errors.New("it has stopped"):             false,
	} {
		if _, err := protocol.ParseResult(protocol.AppendResult(nil, nil, sent)); cannotTellLosses(err) != want {
			t.Errorf("%v: want %v", err, want)
		}
	}
}
