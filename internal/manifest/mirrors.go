package manifest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/sites"
	"ottla/internal/mirror/link"
)

// Mirror follows another cluster. One without a LoginFile keeps the login that it has.
type Mirror struct {
	Name              string            `yaml:"name"`
	From              []string          `yaml:"from,flow"`
	LoginFile         string            `yaml:"loginFile,omitempty"`
	Topics            []string          `yaml:"topics,omitempty,flow"`
	Exclude           []string          `yaml:"exclude,omitempty,flow"`
	Groups            []string          `yaml:"groups,omitempty,flow"`
	NoSchemas         bool              `yaml:"noSchemas,omitempty"`
	ACLs              bool              `yaml:"acls,omitempty"`
	Quotas            bool              `yaml:"quotas,omitempty"`
	Consistent        bool              `yaml:"consistent,omitempty"`
	Principals        map[string]string `yaml:"principals,omitempty"`
	Configs           Configs           `yaml:"configs,omitempty"`
	ReplicationFactor int16             `yaml:"replicationFactor,omitempty"`
	RateBytes         string            `yaml:"rateBytes,omitempty"`
	MemoryBytes       string            `yaml:"memoryBytes,omitempty"`

	settings link.Settings
	login    *link.Login
}

// sizeConfig stands for any config that takes a size.
const sizeConfig = "bytes"

func (m *Mirror) resolve(s Sources) (_ string, err error) {
	if m.Name == "" {
		return "", errors.New("name is missing")
	}
	rate, badRate := parseSize("rateBytes", m.RateBytes)
	memory, badMemory := parseSize("memoryBytes", m.MemoryBytes)
	if err = cmp.Or(link.CheckName(m.Name), badRate, badMemory, m.Configs.resolve()); err != nil {
		return m.Name, err
	}
	m.settings = link.Settings{
		From: m.From, Topics: m.Topics, Exclude: m.Exclude, Groups: m.Groups, NoSchemas: m.NoSchemas, ACLs: m.ACLs, Quotas: m.Quotas,
		Consistent: m.Consistent,
		Principals: m.Principals, Configs: m.Configs, Replicas: m.ReplicationFactor, Rate: rate, Memory: memory,
	}
	switch err = m.settings.Check(); {
	case err != nil:
	case m.Topics != nil && len(m.Topics) == 0, m.Groups != nil && len(m.Groups) == 0:
		err = errors.New("an empty list of topics or groups would copy all: name some, or leave the field out")
	case m.LoginFile != "":
		m.login, err = s.ReadLogin(s.path(m.LoginFile))
	}
	return m.Name, err
}

func parseSize(field, text string) (int64, error) {
	number, err := client.ParseConfigValue(sizeConfig, cmp.Or(text, "0"))
	size, notWhole := strconv.ParseInt(number, 10, 64)
	if err != nil || notWhole != nil {
		return 0, fmt.Errorf("%s must be a size such as 50 MiB", field)
	}
	return size, nil
}

// mirrorOf returns the entry for the settings of a mirror.
func mirrorOf(name string, s link.Settings) Mirror {
	size := func(bytes int64) string {
		if bytes == 0 {
			return ""
		}
		return client.FormatConfigValue(sizeConfig, strconv.FormatInt(bytes, 10))
	}
	m := Mirror{
		Name: name, From: s.From, Topics: s.Topics, Exclude: s.Exclude, Groups: s.Groups, NoSchemas: s.NoSchemas, ACLs: s.ACLs, Quotas: s.Quotas,
		Consistent: s.Consistent,
		Principals: s.Principals, ReplicationFactor: s.Replicas, RateBytes: size(s.Rate), MemoryBytes: size(s.Memory),
	}
	if len(s.Configs) > 0 {
		m.Configs = Configs{}
	}
	for key, value := range s.Configs {
		m.Configs[key] = client.FormatConfigValue(key, value)
	}
	return m
}

// settingTexts returns the name and the value of each field.
func settingTexts(s link.Settings) [][2]string {
	m, quoted := mirrorOf("", s), func(value any) string { return strings.TrimPrefix(fmt.Sprintf("%q", value), "map") }
	return [][2]string{
		{"from", quoted(m.From)}, {"topics", quoted(m.Topics)}, {"exclude", quoted(m.Exclude)}, {"groups", quoted(m.Groups)},
		{"noSchemas", strconv.FormatBool(m.NoSchemas)}, {"acls", strconv.FormatBool(m.ACLs)}, {"quotas", strconv.FormatBool(m.Quotas)},
		{"consistent", strconv.FormatBool(m.Consistent)}, {"principals", quoted(m.Principals)}, {"configs", quoted(m.Configs)},
		{"replicationFactor", strconv.Itoa(int(m.ReplicationFactor))}, {"rateBytes", cmp.Or(m.RateBytes, "no limit")}, {"memoryBytes", cmp.Or(m.MemoryBytes, "the default")},
	}
}

// compareMirrors plans no deletion, pause or promotion: those need an operator.
func (p *Plan) compareMirrors(context.Context) error {
	current, err := p.mirrors()
	if err != nil && (len(p.manifest.Mirrors) > 0 || !errors.Is(err, sites.ErrNoMirrors)) {
		return err
	}
	for _, m := range p.manifest.Mirrors {
		p.compareMirror(m, findMirror(current, m.Name))
	}
	for _, s := range current {
		if p.options.Prune && p.owns(s.Name) && !s.Promoted && !slices.ContainsFunc(p.manifest.Mirrors, func(m Mirror) bool { return m.Name == s.Name }) {
			p.warnf("mirror %s is not in the file, and stays: only 'ottla mirror delete' deletes one", s.Name)
		}
	}
	return nil
}

func findMirror(all []link.Status, name string) *link.Status {
	if i := slices.IndexFunc(all, func(s link.Status) bool { return s.Name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

func (p *Plan) compareMirror(m Mirror, now *link.Status) {
	c, before := Change{Action: Create, Kind: "mirror", Name: m.Name}, settingTexts(link.Settings{})
	if now != nil && now.Promoted {
		p.warnf("mirror %s is promoted, and is left as it is: remove it from the file", m.Name)
		return
	} else if now != nil {
		c.Action, before = Update, settingTexts(now.Settings)
		if slices.Equal(m.Exclude, excludePromoted(now)) { // its own export
			m.settings.Exclude = now.Exclude
		}
	}
	for i, field := range settingTexts(m.settings) {
		if field != before[i] && now == nil {
			c.Details = append(c.Details, field[0]+": "+field[1])
		} else if field != before[i] {
			c.Details = append(c.Details, field[0]+": "+before[i][1]+" -> "+field[1])
		}
	}
	if m.login != nil && (len(c.Details) > 0 || p.options.ResetPasswords) {
		c.Details = append(c.Details, "login: that of "+m.LoginFile)
	} else if m.login != nil {
		p.warnf("the login of mirror %s cannot be compared: --reset-passwords sets it", m.Name)
	}
	if len(c.Details) > 0 {
		p.add(c, func(ctx context.Context, dryRun bool) error { return p.setMirror(ctx, m, now == nil, dryRun) })
	}
}

// setMirror is refused by obstacles only for a new mirror, as the brokers do it.
func (p *Plan) setMirror(ctx context.Context, m Mirror, isNew, dryRun bool) error {
	r, err := p.commandMirror(ctx, link.Command{Action: link.Create, Name: m.Name, Settings: &m.settings, Login: m.login, Replace: true, DryRun: dryRun})
	switch {
	case err != nil:
		return err
	case len(r.Obstacles) > 0 && (isNew || !dryRun):
		return errors.New(strings.Join(r.Obstacles, "; "))
	case dryRun && isNew:
		r.Obstacles = r.Notices
	}
	for _, text := range r.Obstacles {
		p.warnf("mirror %s: %s", m.Name, text)
	}
	return nil
}

// commandMirror has a client of its own, because the broker waits for the source before it answers.
func (p *Plan) commandMirror(ctx context.Context, c link.Command) (*link.Result, error) {
	cl, err := kgo.NewClient(slices.Concat(p.options.Client.Opts(), sites.MirrorOptions())...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	return sites.CommandMirror(ctx, cl, c)
}

// exportMirrors leaves out a promoted one: another cluster would begin to copy the old source.
func (m *Manifest) exportMirrors(ctx context.Context, o Options) error {
	all, err := readMirrors(ctx, o)
	for _, s := range all {
		if !s.Promoted {
			s.Exclude = excludePromoted(&s)
			m.Mirrors = append(m.Mirrors, mirrorOf(s.Name, s.Settings))
		}
	}
	return err
}

// excludePromoted returns the exclusions of a mirror, and the topics that were promoted ahead of the
// others. An export lists those as the cluster's own, so a new mirror must not copy them.
func excludePromoted(s *link.Status) []string {
	exclude := slices.Clone(s.Exclude)
	for _, t := range s.Topics {
		if t.State == link.Promoted && s.SelectsTopic(t.Name) {
			exclude = append(exclude, t.Name)
		}
	}
	return exclude
}

// readMirrors finds none in a cluster that is not known to be Ottla, whatever that answers.
func readMirrors(ctx context.Context, o Options) ([]link.Status, error) {
	all, err := sites.DescribeMirrors(ctx, o.Client)
	return all, unlessForeign(err, func() brokers { return readBrokers(ctx, o) })
}

func unlessForeign(err error, read func() brokers) error {
	if err == nil || errors.Is(err, sites.ErrNoMirrors) || !read().runOttla() {
		return nil
	}
	return fmt.Errorf("the mirrors: %w", err)
}
