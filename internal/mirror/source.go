package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/dial"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/release"
	"ottla/internal/security"
)

const (
	// requestTimeout bounds a step, here or in the source. fetchTimeout bounds a fetch.
	requestTimeout = 10 * time.Second
	fetchTimeout   = 30 * time.Second
	// maxResponse is the largest response of the source. A fetch returns at least one batch.
	maxResponse = 256 << 20
)

// source is a client of the other cluster. It is franz-go's, which knows the versions of old Kafka releases.
type source struct {
	*kgo.Client
	// id is that of the cluster. It is empty before the mirror is created.
	id string
	// from and login are what the client was made of.
	from  []string
	login string
	// madeAt is a time of Host.Elapsed.
	madeAt time.Duration
	// elapsed is Host.Elapsed, and releaseDue its time for the next checkRelease.
	elapsed    func() time.Duration
	releaseDue atomic.Int64
}

// sourceLife is how long a client is used. franz-go never forgets the coordinator of a group, so the
// client grows with each group that the source has ever had.
const sourceLife = 30 * 24 * time.Hour

// closedSource replaces that of a mirror that has ended.
var closedSource = new(source)

func (s *source) close() {
	if s != nil && s != closedSource {
		s.Close()
	}
}

// connect returns the shared client, which it replaces after a change of address or login. It also replaces
// an old client, except during a takeover, whose requests would fail.
func (m *mirror) connect(v view) (*source, error) {
	m.mu.Lock()
	old := m.source
	m.mu.Unlock()
	switch {
	case old == closedSource:
		return nil, errNoMirror
	case old != nil && old.id == v.SourceID && old.login == v.login && slices.Equal(old.from, v.From):
		if m.host.Elapsed()-old.madeAt < sourceLife || len(v.in(stopping...)) > 0 {
			return old, nil
		}
	}
	fresh, err := m.newSource(v.Link, v.login)
	if err != nil {
		return nil, err
	}
	fresh.madeAt = m.host.Elapsed()
	m.mu.Lock()
	won := m.source == old
	if won {
		m.source = fresh
	}
	m.mu.Unlock()
	if !won {
		fresh.close()
		return m.connect(v)
	}
	old.close()
	return fresh, nil
}

// newSource takes the login as it is stored. The caller must close the result.
func (s *Service) newSource(l link.Link, stored string) (*source, error) {
	secure, err := s.secure(stored)
	if err != nil {
		return nil, fmt.Errorf("the login of the mirror: %w", err)
	}
	connect := func(ctx context.Context, _, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		return secure.Connect(ctx, addr)
	}
	opts := []kgo.Opt{
		kgo.SeedBrokers(l.From...), kgo.Dialer(connect), kgo.ClientID("ottla-mirror"), kgo.DisableClientMetrics(),
		kgo.RequestTimeoutOverhead(fetchTimeout), kgo.BrokerMaxReadBytes(maxResponse), kgo.RequestRetries(3), kgo.MetadataMinAge(100 * time.Millisecond),
	}
	if secure.SASL != nil {
		opts = append(opts, kgo.SASL(secure.SASL))
	}
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return nil, err
	}
	return &source{Client: client, id: l.SourceID, from: l.From, login: stored, elapsed: s.host.Elapsed}, nil
}

func (s *Service) secure(stored string) (*security.Client, error) {
	var login link.Login
	text, err := security.DecryptConfig(s.host.Config().Security.EncryptionKeys, config.MirrorLogin, stored)
	if err != nil {
		return nil, err
	}
	if text != "" && json.Unmarshal([]byte(text), &login) != nil {
		return nil, errors.New("it cannot be read: give it again with 'ottla mirror create NAME --from HOST --replace'")
	}
	env := s.options.Network
	env.IAM = s.iamKeys
	files := sentFiles(login.Files)
	env.Variables, env.ReadFile, env.ReadDir = login.Variables, files.read, files.list
	return security.NewClient(security.SettingsOf(login.Settings), env)
}

// unreachable names the source in an error of a request.
func (s *source) unreachable(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		if dial.StepOf(err) != "" {
			return fmt.Errorf("the source at %s does not answer: %s", s.from[0], err.Error())
		}
		return fmt.Errorf("the source at %s does not answer", s.from[0])
	}
	if errors.As(err, new(*kgo.ErrFirstReadEOF)) {
		return fmt.Errorf("the source at %s closes each connection at once: it is down behind a proxy, or needs another security.protocol than the login has", s.from[0])
	}
	return fmt.Errorf("the source (bootstrap server %s) cannot be asked: %w", s.from[0], security.Explain(err))
}

var errOtherCluster = errors.New("another cluster answers at the source's address")

// metadata describes topics by name, and all for nil. It refuses another cluster, and a release that is too old.
func (s *source) metadata(ctx context.Context, names []string) (cluster string, _ map[string]*kmsg.MetadataResponseTopic, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req := &kmsg.MetadataRequest{}
	if names != nil {
		req.Topics = []kmsg.MetadataRequestTopic{}
	}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, s)
	if err != nil {
		return "", nil, s.unreachable(err)
	}
	if cluster, err = s.checkCluster(resp); err != nil {
		return "", nil, err
	}
	if err := s.checkRelease(ctx); err != nil {
		return "", nil, err
	}
	topics := map[string]*kmsg.MetadataResponseTopic{}
	for i, t := range resp.Topics {
		if t.Topic != nil {
			topics[*t.Topic] = &resp.Topics[i]
		}
	}
	return cluster, topics, nil
}

// checkRelease asks again each minute, because the source may be rolled back.
func (s *source) checkRelease(ctx context.Context) error {
	if s.elapsed() < time.Duration(s.releaseDue.Load()) {
		return nil
	}
	if err := release.CheckCluster(ctx, s.Client); err != nil {
		return fmt.Errorf("in the source at %s, %w", s.from[0], err)
	}
	s.releaseDue.Store(int64(s.elapsed() + time.Minute))
	return nil
}

// checkCluster returns the id of the cluster that has answered.
func (s *source) checkCluster(resp *kmsg.MetadataResponse) (cluster string, _ error) {
	if resp.ClusterID != nil {
		cluster = *resp.ClusterID
	}
	if s.id != "" && cluster != s.id {
		return "", fmt.Errorf("%w: its id is %.80s, not %s. Nothing is copied from it", errOtherCluster, cluster, s.id)
	}
	return cluster, nil
}

func sourceID(t *kmsg.MetadataResponseTopic) string {
	if t.TopicID == (metadata.UUID{}) {
		return ""
	}
	return metadata.FormatUUID(t.TopicID)
}

// checkSameTopic refuses a topic that is not the one of a note. t may be nil.
func checkSameTopic(t *kmsg.MetadataResponseTopic, n *note) error {
	switch {
	case t == nil || t.ErrorCode == kerr.UnknownTopicOrPartition.Code:
		return errors.New("the source no longer has the topic. The records here stay")
	case t.ErrorCode != 0:
		return refusal(t.ErrorCode)
	case n.recreated(sourceID(t)):
		return stopf(link.Differs, "the topic was deleted and created again in the source")
	}
	return nil
}

// refusal is the error for a code of the source.
func refusal(code int16) error {
	err := kerr.TypedErrorForCode(code)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("the mirror's login needs Read and DescribeConfigs on the topic in the source: %w", err)
	}
	return fmt.Errorf("the source answers %w", err)
}

// ends returns the high watermarks of topics. An error of a partition is in its entry.
func (s *source) ends(ctx context.Context, topics []string) (kadm.ListedOffsets, error) {
	if len(topics) == 0 { // which would mean all
		return kadm.ListedOffsets{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ends, err := kadm.NewClient(s.Client).ListEndOffsets(ctx, topics...)
	if err != nil {
		return ends, s.unreachable(err)
	}
	return ends, nil
}
