package sites

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/mirror/link"
	"ottla/internal/schemaregistry"
)

// carrySchemas gives the new side the schemas that only the old one has, with their ids. Saved records
// need them, and so may records that were copied sooner than their schema.
func (r *Reversal) carrySchemas(ctx context.Context, tails []*tail, out *Reversed) error {
	i := slices.IndexFunc(tails, func(t *tail) bool { return t.Topic == config.SchemasTopic && t.Offsets > 0 })
	if i < 0 {
		return nil
	}
	old, errOld := r.readSchemas(ctx, r.Old)
	other, errNew := r.readSchemas(ctx, r.New)
	if err := cmp.Or(errOld, errNew); err != nil {
		return fmt.Errorf("the schemas of both sides cannot be compared: %w", err)
	}
	_, suffix, _ := strings.Cut(tails[i].As, config.SchemasTopic)
	lacking, clashes := schemaregistry.Lacking(old, other, tails[i].cuts[0].Offset, suffix)
	if len(clashes) > 0 {
		out.Clashes = clashes
		out.Notices = append(out.Notices, clashNotice(clashes, tails[i].As))
	}
	if len(lacking) == 0 {
		return nil
	}
	out.Notices = append(out.Notices, fmt.Sprintf("the other side gets %s that only this cluster has, with their ids, in subjects that end with %s",
		client.CountOf(int64(len(lacking)), "schema"), suffix))
	if r.DryRun {
		return nil
	}
	writer, err := r.ConnectNew(ctx, kgo.ProducerBatchMaxBytes(client.MaxBatchBytes), kgo.RecordRetries(client.CopyRetries))
	if err != nil {
		return err
	}
	defer writer.Close()
	if err := client.ProduceAll(ctx, writer, lacking); err != nil {
		return fmt.Errorf("the other side does not accept the schemas that only this cluster has: %w. Its login needs Write on %s", err, config.SchemasTopic)
	}
	return nil
}

// schemasFit is for two sides that have each begun a registry. It is true if no id has different schemas.
func (r *Reversal) schemasFit(ctx context.Context) bool {
	old, errOld := r.readSchemas(ctx, r.Old)
	other, errNew := r.readSchemas(ctx, r.New)
	_, clashes := schemaregistry.Lacking(old, other, 0, link.SavedInfix)
	return errOld == nil && errNew == nil && len(clashes) == 0
}

func clashNotice(ids []int32, savedAs string) string {
	return fmt.Sprintf("the other side has given the ids %v to other schemas. Records that were written here with them will be decoded wrongly. Their schemas are saved in %s",
		ids[:min(len(ids), 20)], savedAs)
}

func (r *Reversal) readSchemas(ctx context.Context, cl *kgo.Client) (all []*kgo.Record, _ error) {
	log, scans, err := client.OpenToEnd(ctx, cl, r.Timeout, config.SchemasTopic, []int32{0})
	if err == nil {
		err = log.Each(ctx, scans[0], scans[0].Start, func(record *kgo.Record) { all = append(all, record) })
	}
	return slices.DeleteFunc(all, func(record *kgo.Record) bool { return record.Attrs.IsControl() }), err
}
