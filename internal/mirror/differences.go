package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
)

// siteDifferences is what differs between the sites, apart from topics and positions. A note has the last, for a failover.
type siteDifferences struct {
	GroupConfigs section `json:"group_configs,omitzero"`
	Quotas       section `json:"quotas,omitzero"`
	Users        section `json:"users,omitzero"`
	// ACLs names those that are not followed, or that do not hold here. Only the syncer sets it.
	ACLs section `json:"acls,omitzero"`
	// RetentionPaused is what the source has last told of config.RetentionPaused.
	RetentionPaused bool `json:"retention_paused,omitempty"`
}

// section is the part of siteDifferences that one request to the source tells.
type section struct {
	Lines []string `json:"lines,omitempty"`
	// Kept is its part of link.Sync.Kept.
	Kept values `json:"kept,omitempty"`
	// Missing has some of the users who have a password only in the source.
	Missing []string `json:"missing,omitempty"`
}

// IsZero takes empty for nil, so that a section is encoded as before it was stored. Otherwise each round would store it again.
func (s section) IsZero() bool { return len(s.Lines)+len(s.Kept)+len(s.Missing) == 0 }

func (d *siteDifferences) lines() []string {
	return slices.Concat(d.GroupConfigs.Lines, d.Quotas.Lines, d.Users.Lines, d.ACLs.Lines)
}

func (d *siteDifferences) kept() values {
	all := values{}
	maps.Copy(all, d.GroupConfigs.Kept)
	maps.Copy(all, d.Quotas.Kept)
	return all
}

// apis has the highest version of each API that the source serves.
type apis map[kmsg.Key]int16

func (a apis) has(key kmsg.Key, version int16) bool {
	highest, served := a[key]
	return served && highest >= version
}

func readAPIs(ctx context.Context, src *source) (apis, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "ottla-mirror", ClientSoftwareVersion: "1"}).RequestWith(ctx, src)
	if err != nil {
		return nil, src.unreachable(err)
	}
	served := apis{}
	for _, api := range resp.ApiKeys {
		served[kmsg.Key(api.ApiKey)] = api.MaxVersion
	}
	return served, refusal(resp.ErrorCode)
}

// siteComparison is one look at both sites. With follow it first changes group configs and quotas here.
type siteComparison struct {
	*mirror
	v      view
	src    *source
	served apis
	follow bool
	// problems say what should follow, and does not.
	problems []string
}

// compareSites keeps what was last seen of a section that the source does not tell now.
func (m *mirror) compareSites(ctx context.Context, v view, src *source, groups *sourceGroups, follow bool) (d siteDifferences, problems []string) {
	served, err := readAPIs(ctx, src)
	if err != nil {
		return v.differences, []string{protocol.Cut("group configs are not copied: "+err.Error(), maxProblem)}
	}
	c := &siteComparison{mirror: m, v: v, src: src, served: served, follow: follow && !v.Promoted}
	d = siteDifferences{GroupConfigs: c.groupConfigs(ctx, groups), Quotas: c.quotas(ctx), Users: c.users(ctx)}
	pause := src.retentionPause(ctx, v.in(readOnly...)...)
	d.RetentionPaused = pause == paused || pause == maybePaused && v.differences.RetentionPaused
	return d, c.problems
}

// unknown is the section after a failure. A refusal of the source lasts, and anything else may be the beginning of its outage.
func unknown(last section, what string, err error) section {
	if len(last.Lines) > 0 && !errors.As(err, new(*kerr.Error)) {
		return last
	}
	return section{Lines: []string{protocol.Cut(what+" are not compared with the source's: "+err.Error(), maxProblem)}}
}

func (c *siteComparison) groupConfigs(ctx context.Context, groups *sourceGroups) section {
	there, denied, err := readGroupConfigs(ctx, c.v, c.src, c.served, groups)
	if err != nil {
		return unknown(c.v.differences.GroupConfigs, "group configs", err)
	}
	s := c.values(ctx, groupConfigs, there, c.follow)
	if len(denied) > 0 {
		s.Lines = append(s.Lines, fmt.Sprintf("group %.249s: its configs, such as a dead-letter topic, are not copied: give the mirror's login DescribeConfigs on groups in the source", slices.Min(denied)))
	}
	return s
}

var errNotServed = errors.New("the source does not support the request for them")

func (c *siteComparison) quotas(ctx context.Context) section {
	there, err := values(nil), errNotServed
	if c.served.has(kmsg.DescribeClientQuotas, 0) {
		there, err = readQuotas(ctx, c.v, c.src)
	}
	if err == nil {
		return c.values(ctx, quotaKind(), there, c.follow && c.v.Quotas)
	}
	if c.v.Quotas {
		c.problems = append(c.problems, protocol.Cut("quotas are not copied: "+err.Error(), maxProblem))
	}
	return unknown(c.v.differences.Quotas, "quotas", err)
}

func (c *siteComparison) values(ctx context.Context, k *valueKind, there values, follow bool) (s section) {
	var failed map[string]string
	var err error
	for conflicts := 0; follow && conflicts < maxConflicts; conflicts++ {
		if failed, err = c.followAll(ctx, k, there); !errors.Is(err, protocol.InvalidUpdateVersion) {
			break
		}
	}
	if err != nil {
		c.problems = append(c.problems, protocol.Cut("the values of a "+k.label+" are copied later: "+err.Error(), maxProblem))
	}
	s.Lines, s.Kept = k.compare(c.host.Image(), there, failed)
	return s
}

// users compares the names and mechanisms of SCRAM's users. No source tells a password.
func (c *siteComparison) users(ctx context.Context) section {
	there, err := map[string]mechanisms(nil), errNotServed
	if c.served.has(kmsg.DescribeUserSCRAMCredentials, 0) {
		there, err = readUsers(ctx, c.v, c.src)
	}
	if err != nil {
		return unknown(c.v.differences.Users, "users", err)
	}
	here, texts := map[string]mechanisms{}, map[string]string{}
	for credential := range c.v.img.SCRAMCredentials() {
		here[credential.Name] = here[credential.Name].with(credential.Mechanism)
	}
	var missing []string
	for _, name := range keysOf(here, there) {
		if here[name] == (mechanisms{}) && len(missing) < maxMissingUsers {
			missing = append(missing, protocol.Cut(name, maxUserName))
		}
		if here[name] != there[name] {
			texts[name] = fmt.Sprintf("when the sites were last compared, the user had %s in the source, but %s here", there[name], here[name])
		}
	}
	return section{Lines: link.Lines("user", texts), Missing: missing}
}

const maxMissingUsers, maxUserName = 3, 100

// mechanisms are those of SCRAM for which a user has a password.
type mechanisms struct{ sha256, sha512 bool }

func (m mechanisms) with(mechanism int8) mechanisms {
	return mechanisms{m.sha256 || mechanism == 1, m.sha512 || mechanism == 2}
}

func (m mechanisms) String() string {
	switch {
	case m.sha256 && m.sha512:
		return "passwords for SCRAM-SHA-256 and SCRAM-SHA-512"
	case m.sha256:
		return "a password for SCRAM-SHA-256"
	case m.sha512:
		return "a password for SCRAM-SHA-512"
	}
	return "no password"
}

func readUsers(ctx context.Context, v view, src *source) (map[string]mechanisms, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest().RequestWith(ctx, src)
	if err != nil {
		return nil, src.unreachable(err)
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, fmt.Errorf("the mirror's login needs Describe on the source's cluster: %w", err)
	}
	users := map[string]mechanisms{}
	for _, r := range resp.Results {
		for _, credential := range r.CredentialInfos {
			users[v.user(r.User)] = users[v.user(r.User)].with(credential.Mechanism)
		}
	}
	return users, nil
}

// What the users of Flink must do, for a promotion and for a failover.
const (
	flinkCause = "transactional ids are not copied, so Flink cannot restore an exactly-once Kafka sink from a checkpoint that it made in the source. "
	flinkUIDs  = "give the job's Kafka sinks new uids, and restore the job with --allowNonRestoredState"

	flinkPromotion = flinkCause + "Stop such a job with a savepoint first, " + flinkUIDs
	flinkFailover  = flinkCause + "Choose a checkpoint that is older than the group offsets that the mirror copied, because a later checkpoint may skip records. Then " + flinkUIDs
)
