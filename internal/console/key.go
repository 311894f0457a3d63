package console

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

// keyPatience is how long a search for a key may stand still.
const keyPatience = requestTimeout / 2

// topicKey shows the newest committed record of a key.
func (v *visit) topicKey() {
	v.topicTabs()
	v.searchBy(
		field{Name: "key", Label: "Key", Hint: "the whole key, as Messages shows it", Required: true}, field{Name: "partition", Label: "Partitions", Hint: "all"},
		field{Name: "key-decoder", Label: "Key decoder", Choices: decoders}, field{Name: "value-decoder", Label: "Value decoder", Choices: decoders},
	)
	if v.value("key") == "" {
		v.add("", nil, block{Text: "Finds the newest committed value of a key, in whichever partition it is."})
		return
	}
	s, err := v.search()
	if err != nil {
		v.add("", err)
		return
	}
	keys := &shownKeys{decoder: s.decoder, text: v.value("key"), json: client.NewJSONKey([]byte(v.value("key")))}
	found, err := v.findKey(s, keys)
	p := v.add("", err)
	if p.Command = keys.hint(v.name, s.partitions); err != nil {
		return
	}
	p.Warnings = found.Notes()
	switch err := found.Absence(); {
	case found.Record == nil && keys.masked > 0:
		p.Warnings = append(p.Warnings, fmt.Sprintf("None of the keys that may be shown matches this key. Records that were not searched, because their keys are masked: %d.", keys.masked))
	case found.Record == nil:
		p.Blocks = []block{{Text: err.Error()}}
	default:
		p.Messages = &messageList{Rows: []*message{s.decoder.message(v.ctx, found.Record).shortened()}, Summary: "the newest committed record", Open: true}
		if err != nil {
			p.Messages.Summary = err.Error()
		}
	}
}

func (v *visit) findKey(s *search, keys *shownKeys) (found *client.KeyResult, err error) {
	err = v.withReader(v.ctx, func(cl *kgo.Client) (err error) {
		found, err = client.Newest(v.ctx, cl, client.KeyQuery{
			Topic: v.name, Partitions: s.partitions, Key: client.Key{Bytes: []byte(keys.text)}, Match: keys.matches, Timeout: keyPatience,
		})
		return err
	})
	switch {
	case err == nil:
		return found, nil
	case v.ctx.Err() != nil:
		err = errors.New("the search took too long for a page. Choose partitions, or use 'ottla get', which has no limit")
	}
	return nil, fmt.Errorf("could not search: %w", err)
}

// shownKeys compares a text with keys as a page shows them. It passes over a key of which a mask
// hides any part. So a guess cannot be confirmed, and keys that look alike are not taken for one.
type shownKeys struct {
	decoder *decoder
	text    string
	json    client.JSONKey
	masked  int
}

func (k *shownKeys) matches(ctx context.Context, r *kgo.Record) (bool, error) {
	d := k.decoder
	internal, _ := d.decodeInternal(r)
	found := d.decodeKey(ctx, r, internal)
	if (d.names.key == "" || d.names.key == "schema") && !found.isJSON && client.KeyHasSchema(r) {
		return false, fmt.Errorf("%w at offset %d of partition %d: check the registry, or choose another key decoder", client.ErrKeyNotDecoded, r.Offset, r.Partition)
	}
	switch shown := d.chosen(d.names.key, r.Key, found); {
	case len(d.masked) > 0 && strings.Contains(shown.Text, maskText):
		k.masked++
		return false, nil
	case shown.isJSON:
		return shown.Text == k.text || k.json.Equal(shown.strictJSON()), nil
	case shown.Format == hexFormat, shown.Format == "uuid":
		return strings.EqualFold(shown.Text, k.text), nil
	default:
		return shown.Text == k.text, nil
	}
}

// hint is empty for a decoder that the command lacks.
func (k *shownKeys) hint(topic string, partitions []int32) string {
	var flags []string
	switch name := k.decoder.names.key; name {
	case "", "text", "json", "schema":
	case hexFormat, "base64":
		flags = append(flags, "--key-format="+name)
	default:
		return ""
	}
	for _, number := range partitions {
		flags = append(flags, "--partition="+strconv.Itoa(int(number)))
	}
	return display.ShellLine(arguments("get", flags, []string{topic, k.text}))
}
