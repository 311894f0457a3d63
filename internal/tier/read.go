package tier

import (
	"time"

	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/tier/extent"
)

// reader reads by one head. It never waits: a miss is replica.ErrDownloading.
type reader struct {
	*leader
	head *extent.Head
}

// Read returns batches of one block, from o.Offset on and below upTo.
func (s *Service) Read(p *replica.Partition, o replica.ReadOptions, upTo int64) (records storage.Slice, aborted []storage.AbortedTxn, next int64, err error) {
	l, h := s.headOf(p)
	if h == nil || o.Offset < h.Start || o.Offset >= h.End || l.isThrottled() {
		return records, nil, 0, replica.ErrDownloading
	}
	r := reader{l, h}
	from := o.Offset
	for from < min(upTo, h.End) {
		ref, footer, err := r.locate(from)
		if err != nil {
			return records, nil, 0, err
		}
		for i := footer.Search(from); i < len(footer.Blocks); i++ {
			if b := &footer.Blocks[i]; !o.SkipEmpty || b.Live > from || b.End >= upTo {
				records, aborted, err = r.readBlock(ref, footer, i, o, upTo)
				return records, aborted, 0, err
			}
		}
		from = ref.End
	}
	return records, nil, from, nil
}

// isThrottled applies remote.log.manager.fetch.max.bytes.per.second.
func (l *leader) isThrottled() bool {
	delay := l.fetchRate.Delay()
	if delay > 0 && !l.throttled.Swap(true) {
		time.AfterFunc(delay, func() {
			l.throttled.Store(false)
			l.partition.Downloaded()
		})
	}
	return delay > 0
}

// locate returns the extent of an offset below the tiered end.
func (r reader) locate(offset int64) (*extent.Ref, *extent.Footer, error) {
	for refs := r.head.Refs; ; {
		ref := &refs[extent.Search(refs, offset)]
		e, err := r.indexes.get(r.key(ref, ref.Index), func() *download[index] { return r.downloadIndex(ref) })
		if err != nil {
			return nil, nil, err
		}
		r.indexes.release(e) // an index is never reused
		if ref.Level == 0 {
			return ref, e.value.footer, nil
		}
		refs = e.value.refs
	}
}

func (r reader) readBlock(ref *extent.Ref, footer *extent.Footer, i int, o replica.ReadOptions, upTo int64) (storage.Slice, []storage.AbortedTxn, error) {
	at := position{r.head.Key, o.Offset}
	if streams := r.streams.continues(at); streams > 0 {
		r.readAhead(footer.Blocks[i].End-1, streams)
	}
	e, err := r.blocks.get(r.key(ref, footer.Blocks[i].Part), func() *download[[]byte] { return r.downloadBlocks(ref, footer.Blocks[i:i+1]) })
	if err != nil {
		return storage.Slice{}, nil, err
	}
	data, end := r.cut(e.value, o, upTo)
	if len(data) == 0 {
		r.blocks.release(e)
		return storage.Slice{}, nil, nil
	}
	r.streams.advance(at, end, r.options.Elapsed())
	r.fetchRate.Add(len(data))
	var aborted []storage.AbortedTxn
	if o.Isolation == replica.ReadCommitted {
		for _, t := range footer.Aborted {
			if t.Last >= record.Batch(data).BaseOffset() && t.First < end {
				aborted = append(aborted, storage.AbortedTxn{ProducerID: t.ProducerID, FirstOffset: t.First})
			}
		}
	}
	return storage.MemorySlice(data, func() { r.blocks.release(e) }), aborted, nil
}

// cut returns the batches of a block that a read gets, and the offset after them. SkipEmpty leaves
// out batches without records, as storage.Log.SkipEmpty does.
func (r reader) cut(block []byte, o replica.ReadOptions, upTo int64) (data []byte, end int64) {
	for pos, b := range extent.Split(block) {
		if b.NextOffset() <= o.Offset {
			continue
		}
		first, empty := len(data) == 0, o.SkipEmpty && r.isEmpty(b, o.Offset)
		if first && empty && b.NextOffset() < upTo {
			continue
		}
		fits := len(data)+len(b) <= o.MaxBytes || first && o.MinOne
		if !fits || b.NextOffset() > upTo || empty && !first {
			break
		}
		data, end = block[pos-len(data):pos+len(b)], b.NextOffset()
	}
	return data, end
}

// isEmpty tells whether a batch has no record at or above an offset.
func (r reader) isEmpty(b record.Batch, from int64) bool {
	if from <= b.BaseOffset() {
		return b.Count() == 0
	}
	live, err := extent.Live(b, r.options.Codecs)
	return err == nil && live <= from
}

// End returns the tiered end of a partition that this node leads.
func (s *Service) End(p *replica.Partition) (end int64, known bool) {
	_, h := s.headOf(p)
	if h == nil || !h.Tiered {
		return 0, h != nil
	}
	return h.End, true
}

// FetchBytes limits what one response pins, so that a few slow clients cannot hold the cache.
func (s *Service) FetchBytes() int { return int(max(1, s.blocks.limit/32)) }
