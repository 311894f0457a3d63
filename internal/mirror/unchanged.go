package mirror

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

const (
	// settlingRounds follow each change of the metadata. They include two slow rounds, because a
	// broker of the source may answer the first before it has the change.
	settlingRounds = 2 * slowRounds
	// After those, every quietRounds-th round compares all. That finds what is not metadata, such as the groups of a token.
	quietRounds = 6 * slowRounds
)

// unchanged counts the rounds in which the metadata of neither cluster has changed. Topics, configs and
// ACLs are all metadata, so such rounds need not read them again. The zero value has seen no round.
type unchanged struct {
	there, here int64
	rounds      int
}

// skips takes the offsets of the metadata at the start of a round. there is 0 if the source does not tell it.
func (u *unchanged) skips(there, here int64) bool {
	if there == 0 || there != u.there || here != u.here {
		*u = unchanged{there: there, here: here}
	}
	u.rounds++
	return u.rounds > settlingRounds && !u.comparesAll()
}

func (u *unchanged) comparesAll() bool { return u.rounds%quietRounds == 0 }

// metadataOffset returns 0 for a source that is not Ottla.
func (s *source) metadataOffset(ctx context.Context) (offset int64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	req.UnknownTags.Set(protocol.ImageTag, nil)
	resp, err := req.RequestWith(ctx, s)
	if err != nil {
		return 0, s.unreachable(err)
	}
	if _, err = s.checkCluster(resp); err != nil {
		return 0, err
	}
	if text, found := protocol.Tag(&resp.UnknownTags, protocol.ImageTag); found {
		err = json.Unmarshal(text, &offset)
	}
	return offset, err
}
