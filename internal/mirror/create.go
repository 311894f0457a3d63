package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/mirror/link"
	"ottla/internal/pattern"
	"ottla/internal/protocol"
	"ottla/internal/security"
)

// maxLogin keeps a login in one record of the metadata.
const maxLogin = 32_000

// create checks a mirror against its source, and stores it unless the command only checks.
func (s *Service) create(ctx context.Context, c *link.Command, r *link.Result) error {
	img := s.host.Image()
	stored, err := parseState(img, c.Name, nil)
	if err != nil {
		return err
	}
	v := view{new(*stored), c.Name, img}
	if err := s.takeSettings(v, c); err != nil {
		return err
	}
	src, err := s.newSource(v.Link, v.login)
	if err != nil {
		return err
	}
	defer src.close()
	sv, err := s.survey(ctx, v, src, true)
	if err != nil {
		return err
	}
	if v.SourceID = sv.cluster; sv.cluster == s.host.ClusterID {
		return errors.New("the source has the id of this cluster: give the address of the other one with --from")
	}
	change := controller.MirrorChange{Notes: map[string]string{}}
	if c.Action == link.Hold {
		v.Former, v.Home, v.Reversals, v.standbyACLs = c.Former, c.Home, c.Reversals, c.StandbyACLs
		change.Notes[standbyNote] = encode(v.standbyACLs)
		leaveKept(v, c.Kept, &change)
		if err := s.hold(ctx, v, src, sv, c, &change); err != nil {
			return err
		}
		v.Paused = v.Paused || v.version == 0 // until its release
	}
	s.check(ctx, v, src, sv, r)
	if stored.Consistent && !v.Consistent {
		r.Notices = append(r.Notices, "without --consistent the mirror keeps no more consistent cuts")
	}
	s.checkACLs(ctx, v, src, slices.Concat(sv.changes, change.Topics), c.Action == link.Hold, r)
	if c.Action == link.Check || c.DryRun || len(r.Obstacles) > 0 && v.version == 0 {
		return nil
	}
	r.Notices, r.Obstacles, r.Done = append(r.Obstacles, r.Notices...), nil, true // a new password must not wait for them
	change.Notes[settingsNote], change.Notes[config.MirrorLogin] = encode(v.Link), v.login
	if change.Notes[quotasNote] = ""; v.Quotas {
		change.Notes[quotasNote] = "true"
	}
	if c.Action == link.Create && !v.Paused {
		s.addSurvey(ctx, v, src, sv, &change)
	}
	failed, err := s.change(ctx, v, change)
	r.Obstacles = link.Lines("topic", failed)
	return err
}

// takeSettings puts those of a command into a view of its own.
func (s *Service) takeSettings(v view, c *link.Command) error {
	switch exists := v.version != 0; {
	case c.Settings == nil && exists:
		return nil
	case c.Settings == nil:
		return errNoMirror
	case exists && c.Action != link.Check && !c.Replace && encode(c.Settings) != encode(v.Settings):
		return fmt.Errorf("the mirror %s exists with other settings: %s. To change only its login, repeat those settings. "+
			"With --replace, the mirror loses each setting that you leave out",
			v.name, strings.Join(v.Flags(), " "))
	case c.Login == nil && v.login != "" && !slices.Equal(c.Settings.From, v.From):
		return errors.New("--from has changed, and the stored login is not sent to a new address: give the login again with --from-config or --from-profile")
	}
	if v.Settings = *c.Settings; c.Login != nil {
		v.login = ""
		if len(c.Login.Settings) > 0 {
			v.login = security.EncryptConfig(s.host.Config().Security.EncryptionKeys, config.MirrorLogin, encode(c.Login))
		}
	}
	if len(v.login) > maxLogin {
		return fmt.Errorf("the login and its files take %d bytes, and at most %d can be stored: name only the source's own authority as the trust store", len(v.login), maxLogin)
	}
	return v.Check()
}

// check says what the login lacks, and what cannot be copied.
func (s *Service) check(ctx context.Context, v view, src *source, sv *survey, r *link.Result) {
	for _, name := range slices.Sorted(maps.Keys(sv.topics)) {
		if v.topic(name) != nil || v.SelectsTopic(name) && v.phase(name) == "" {
			r.Topics, r.Partitions = append(r.Topics, name), r.Partitions+len(sv.topics[name].Partitions)
		}
	}
	sv.checkPatterns(v, r.Topics)
	for _, name := range v.in(readOnly...) {
		if !v.SelectsTopic(name) {
			sv.notices[name] = "it is not selected, but stays mirrored until it is promoted or deleted here"
		}
	}
	if err := checkRead(ctx, src, sv, r.Topics); err != nil {
		r.Obstacles = append(r.Obstacles, err.Error())
	}
	groups := readGroups(ctx, v, src, r.Topics, false)
	r.Groups, r.Obstacles = len(groups.offsets), slices.Concat(r.Obstacles, link.Lines("topic", sv.problems), link.Lines("group", groups.problems))
	r.Notices = slices.Concat(link.Lines("topic", sv.notices), link.Lines("share group", groups.shareNotices()), groups.unmatched(v.Groups), s.notCopied(v, sv, r))
	r.Notices = append(r.Notices, oldClientNotices(ctx, src)...)
	checkQuotaRight(ctx, v, src, r)
	if groups.unlisted != nil {
		r.Obstacles = append(r.Obstacles, groups.unlisted.Error())
	}
	if v.Consistent {
		if err := checkOffer(ctx, v, src); err != nil {
			r.Obstacles = append(r.Obstacles, err.Error())
		}
	}
}

// checkPatterns names those that match no topic of the source.
func (sv *survey) checkPatterns(v view, selected []string) {
	for _, text := range v.Topics {
		switch {
		case matchesOne(text, selected) || v.phase(text) != "" || slices.Contains(v.Exclude, text):
		case pattern.IsName(text):
			sv.problems[text] = "the source has no such topic, the login may not describe it, or it cannot be mirrored"
		default:
			sv.notices[text] = "no topic of the source matches yet"
		}
	}
	for _, text := range v.Exclude {
		if matchesOne(text, slices.Collect(maps.Keys(sv.topics))) {
			continue
		}
		sv.notices[text] = "no topic of the source matches, so it excludes nothing"
		if name, found := pattern.Misread(text, selected); found {
			sv.notices[text] += ". It is not read as a regular expression, so " + name + " is copied"
		}
	}
}

func matchesOne(text string, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return pattern.MatchName(text, name) })
}

func (s *Service) notCopied(v view, sv *survey, r *link.Result) []string {
	notices := []string{
		"the source hides any topics and groups that the login may not describe, so the mirror can neither copy nor list them",
		"users, passwords, transactional ids and the policies of a hosted service are not copied",
	}
	if !v.Quotas {
		notices = append(notices, "quotas are not copied without --quotas")
	}
	if v.Promoted {
		notices = append(notices, "the mirror is promoted, and follows no new topics: see 'ottla mirror status'")
	} else if len(r.Topics) == 0 {
		notices = append(notices, "the source shows no topic to copy yet")
	}
	if !v.ACLs {
		notices = append(notices, "ACLs are not copied without --acls")
	}
	if !v.NoSchemas && sv.topics[config.SchemasTopic] == nil {
		notices = append(notices, "the source shows no topic "+config.SchemasTopic+", so no schemas are copied")
	}
	if v.login != "" && len(s.host.Config().Security.EncryptionKeys) == 0 {
		notices = append(notices, "the login for the source is stored unencrypted in this cluster's metadata log, unless all nodes have ottla.config.encryption.keys")
	}
	return notices
}

// oldestFetch is the first version of Fetch that Ottla serves, as Kafka does from 4.0 on.
const oldestFetch = 4

// oldClientNotices says how to find the clients that only the source can serve.
func oldClientNotices(ctx context.Context, src *source) []string {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, src)
	if err == nil && slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == kmsg.Fetch.Int16() && k.MinVersion >= oldestFetch
	}) {
		return nil
	}
	return []string{"the source may serve clients older than Kafka 2.1, and Ottla does not. From Kafka 3.7 on, the source's metric DeprecatedRequestsPerSec names " +
		"their software. Before that, look for RequestsPerSec with Produce below version 3 or Fetch below version 4. Here, 'ottla client top' names those that try"}
}

// checkRead fetches nothing from each topic. Any broker of the source checks the rights first.
func checkRead(ctx context.Context, src *source, sv *survey, topics []string) error {
	brokers := src.DiscoveredBrokers()
	if len(topics) == 0 || len(brokers) == 0 {
		return nil
	}
	req := kmsg.NewPtrFetchRequest()
	for _, name := range topics {
		protocol.AddToFetch(req, protocol.FetchFrom{Topic: name, TopicID: sv.topics[name].TopicID, LeaderEpoch: -1, Offset: math.MaxInt64, MaxBytes: 1})
	}
	ctx, cancel := context.WithTimeout(ctx, maxRefusal)
	defer cancel()
	answers, err := src.fetchPatiently(ctx, brokers[0], req)
	if err != nil {
		return fmt.Errorf("a broker that the source advertises does not serve a fetch: %w", err)
	}
	for i, a := range answers {
		if a.Code == protocol.TopicAuthorizationFailed {
			sv.problems[topics[i]] = refusal(int16(a.Code)).Error()
		}
	}
	return nil
}
