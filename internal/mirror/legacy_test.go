package mirror

import (
	"fmt"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/record"
)

func (m message) bytes() []byte {
	body := []byte{byte(m.magic), byte(m.attributes)}
	if m.magic == 1 {
		body = kbin.AppendInt64(body, m.timestamp)
	}
	body = kbin.AppendNullableBytes(kbin.AppendNullableBytes(body, m.key), m.value)
	return kbin.AppendBytes(kbin.AppendInt64(nil, m.offset), append(kbin.AppendUint32(nil, crc32.ChecksumIEEE(body)), body...))
}

// oldLog has the offsets 100 and 103, the second a tombstone.
func oldLog(magic int8, codec record.Compression, appendTime bool) []byte {
	first, attributes := int64(100), int8(codec)
	if appendTime {
		attributes |= appendTimeBit
	}
	if codec == record.None {
		return slices.Concat(message{100, 7, magic, attributes, []byte("k"), []byte("v")}.bytes(), message{103, 7, magic, attributes, []byte("k"), nil}.bytes())
	}
	if magic == 1 {
		first = 2 // compaction has removed the first two
	}
	inner := int64(7)
	if appendTime {
		inner = 1
	}
	log := slices.Concat(message{first, inner, magic, 0, []byte("k"), []byte("v")}.bytes(), message{first + 3, inner, magic, 0, []byte("k"), nil}.bytes())
	zipped, _ := record.NewCodecs().Compress(nil, codec, record.DefaultLevel, log)
	if codec == record.LZ4 && magic == 0 {
		zipped[6]++
	}
	return message{103, 7, magic, attributes, nil, zipped}.bytes()
}

func TestOldFormatsKeepOffsetsAndTimes(t *testing.T) {
	codecs, b := record.NewCodecs(), record.NewBuilder(record.BuilderOptions{BaseOffset: 104})
	b.Append(9, nil, []byte("new"))
	current, _ := b.Build()
	for _, codec := range []record.Compression{record.None, record.Gzip, record.Snappy, record.LZ4} {
		for _, c := range []struct {
			magic      int8
			appendTime bool
			timestamp  int
		}{{0, false, -1}, {1, false, 7}, {1, true, 7}} {
			log := oldLog(c.magic, codec, c.appendTime)
			batches, converted, err := wholeBatches(slices.Concat(log, current, log[:20]), codecs)
			var got string
			for batch, rest, err := record.Next(batches); err == nil && batch.CheckCRC() == nil; batch, rest, err = record.Next(rest) {
				for r := range batch.Records(codecs) {
					got += fmt.Sprintf("%d@%d %s=%s %v;", r.Offset, r.Timestamp, r.Key, r.Value, r.Value == nil)
				}
			}
			if want := fmt.Sprintf("100@%d k=v false;103@%[1]d k= true;104@9 =new false;", c.timestamp); got != want || converted == 0 || err != nil {
				t.Errorf("%v %+v: %s, %v, want %s", codec, c, got, err, want)
			}
			log[len(log)-1]++
			if _, _, err := wholeBatches(log, codecs); err == nil {
				t.Errorf("%v %+v: a damaged message is converted", codec, c)
			}
		}
	}
}

func FuzzWholeBatches(f *testing.F) {
	codecs := record.NewCodecs()
	f.Add(oldLog(0, record.None, false))
	f.Add(oldLog(1, record.Gzip, true))
	f.Fuzz(func(t *testing.T, response []byte) {
		for batches, _, err := wholeBatches(response, codecs); err == nil && len(batches) > 0; {
			if _, batches, err = record.Next(batches); err != nil {
				t.Fatalf("the result has no whole batches: %v", err)
			}
		}
	})
}
