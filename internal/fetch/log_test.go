package fetch

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAFetchStopsDecompressingAtItsLimit(t *testing.T) {
	d, batch := &decompressor{inner: kgo.DefaultDecompressor()}, make([]byte, maxDecompressed/2+1)
	for i, want := range []error{nil, nil, errFetchFull} {
		if _, err := d.Decompress(batch, kgo.CodecNone); !errors.Is(err, want) {
			t.Errorf("batch %d: got %v, want %v", i, err, want)
		}
	}
}

func TestABatchThatIsTooLargeIsNotFetchedAgain(t *testing.T) {
	for err, want := range map[error]bool{
		&kgo.ErrDecompressTooLarge{}: false, kerr.TopicAuthorizationFailed: false, kerr.NotLeaderForPartition: true, io.EOF: true,
	} {
		if got := isUnavailable(MayPass(fmt.Errorf("t [0]: %w", err))); got != want {
			t.Errorf("%v: got %v", err, got)
		}
	}
}
