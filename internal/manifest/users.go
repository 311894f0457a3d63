package manifest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/client"
	"ottla/internal/textfile"
)

// User is a SCRAM user. One without a password must exist already.
type User struct {
	Name         string   `yaml:"name"`
	Mechanisms   []string `yaml:"mechanisms,omitempty,flow"`
	Iterations   int32    `yaml:"iterations,omitempty"`
	PasswordFile string   `yaml:"passwordFile,omitempty"`
	PasswordEnv  string   `yaml:"passwordEnv,omitempty"`

	password string
}

// The range of iterations that Kafka allows.
const minIterations, maxIterations = 4096, 16384

var mechanisms = map[string]kadm.ScramMechanism{"SCRAM-SHA-256": kadm.ScramSha256, "SCRAM-SHA-512": kadm.ScramSha512}

func (u *User) resolve(s Sources) (_ string, err error) {
	switch {
	case u.Name == "":
		return "", errors.New("name is missing")
	case u.Iterations != 0 && (u.Iterations < minIterations || u.Iterations > maxIterations):
		return u.Name, fmt.Errorf("iterations must be from %d to %d", minIterations, maxIterations)
	}
	for _, m := range u.Mechanisms {
		if mechanisms[m] == 0 {
			return u.Name, textfile.Unknown("mechanism", m, slices.Sorted(maps.Keys(mechanisms)))
		}
	}
	if source := u.PasswordFile + u.PasswordEnv; source != "" {
		if u.password, err = u.readPassword(s); err == nil && u.password == "" {
			err = fmt.Errorf("%s has no password", source)
		}
	}
	return u.Name, err
}

func (u *User) readPassword(s Sources) (string, error) {
	switch {
	case u.PasswordFile == "":
		return s.Getenv(u.PasswordEnv), nil
	case u.PasswordEnv != "":
		return "", errors.New("give either passwordFile or passwordEnv")
	}
	content, err := s.read(u.PasswordFile)
	if err != nil {
		return "", err
	}
	password, err := textfile.Password(content)
	if err != nil {
		return "", fmt.Errorf("%s: %w", u.PasswordFile, err)
	}
	return password, nil
}

// credentials has the iterations of each mechanism of a user.
type credentials map[string]int32

func (c credentials) mechanisms() []string { return slices.Sorted(maps.Keys(c)) }

func readUsers(ctx context.Context, o Options) (map[string]credentials, error) {
	all, err := client.ListUsers(ctx, o.Client)
	users := map[string]credentials{}
	for _, c := range all {
		if users[c.Name] == nil {
			users[c.Name] = credentials{}
		}
		users[c.Name][c.Mechanism] = c.Iterations
	}
	return users, err
}

func (p *Plan) compareUsers(ctx context.Context) error {
	current, err := readUsers(ctx, p.options)
	if err != nil {
		return err
	}
	for _, u := range p.manifest.Users {
		now := current[u.Name]
		if len(u.Mechanisms) == 0 {
			u.Mechanisms = now.mechanisms()
		}
		if len(u.Mechanisms) == 0 {
			u.Mechanisms = slices.Sorted(maps.Keys(mechanisms))
		}
		p.compareUser(ctx, maps.Clone(now), u)
		maps.DeleteFunc(now, func(m string, _ int32) bool { return slices.Contains(u.Mechanisms, m) })
	}
	p.deleteUsers(ctx, current)
	return nil
}

func (p *Plan) compareUser(ctx context.Context, now credentials, u User) {
	c := Change{Action: Update, Kind: "user", Name: u.Name}
	if now == nil {
		c.Action = Create
		p.checkUserEffect(u)
	}
	for _, m := range u.Mechanisms {
		if now[m] == 0 {
			c.Details = append(c.Details, "mechanism: "+m)
		} else if u.Iterations != 0 && u.Iterations != now[m] {
			c.Details = append(c.Details, fmt.Sprintf("iterations of %s: %d -> %d", m, now[m], u.Iterations))
		}
	}
	if len(c.Details) == 0 && u.password != "" && (p.options.ResetPasswords || p.passwordDiffers(ctx, u)) {
		c.Details = []string{"password"}
	}
	set := unvalidated(func(ctx context.Context) error { return p.setPassword(ctx, now, u) })
	switch {
	case len(c.Details) == 0:
	case u.password == "":
		p.refuse(c, "that needs the password: add passwordFile or passwordEnv")
	case u.Name == p.options.Self:
		c.Warning = "you are logged in as this user"
		p.addAt(changingOwnPassword, c, set)
	default:
		p.add(c, set)
	}
}

// passwordDiffers asks for each mechanism: a listener may offer only one.
func (p *Plan) passwordDiffers(ctx context.Context, u User) bool {
	var errs []error
	for _, m := range u.Mechanisms {
		if same, err := p.options.HasPassword(ctx, u.Name, m, u.password); err != nil {
			errs = append(errs, err)
		} else if !same {
			return true
		}
	}
	if len(errs) == len(u.Mechanisms) {
		p.warnf("the password of %s was not compared (%v): --reset-passwords sets it", u.Name, errs[0])
	}
	return false
}

// setPassword also sets the mechanisms that are not listed, or the old password would still work.
func (p *Plan) setPassword(ctx context.Context, now credentials, u User) error {
	for _, m := range slices.Sorted(maps.Keys(mechanisms)) { // a request may name a user once
		if now[m] == 0 && !slices.Contains(u.Mechanisms, m) {
			continue
		}
		upsert := kadm.UpsertSCRAM{User: u.Name, Mechanism: mechanisms[m], Iterations: cmp.Or(u.Iterations, now[m], minIterations), Password: u.password}
		altered, err := kadm.NewClient(p.options.Client).AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{upsert})
		if err = cmp.Or(err, altered.Error()); err != nil {
			return err
		}
	}
	return nil
}

// deleteUsers keeps the caller and the super users, as which the brokers may log in.
func (p *Plan) deleteUsers(ctx context.Context, unlisted map[string]credentials) {
	if p.options.Unattended {
		return
	}
	p.existing["user"] = slices.Sorted(maps.Keys(unlisted))
	for _, name := range p.existing["user"] {
		if len(unlisted[name]) == 0 || name == p.options.Self || !p.owns(name) || p.keeps("user", name) {
			continue
		}
		superUsers, complete := p.brokers().superUsers()
		if slices.Contains(superUsers, "User:"+name) {
			continue
		}
		for _, m := range unlisted[name].mechanisms() {
			c := Change{Action: Delete, Kind: "user", Name: name, Details: []string{"mechanism: " + m}}
			if !complete && p.manifest.Keep.Users == nil {
				p.refuse(c, "the cluster does not show which users its brokers and administrators have: list them in 'keep: {users: [...]}'")
				continue
			}
			p.add(c, unvalidated(func(ctx context.Context) error {
				altered, err := kadm.NewClient(p.options.Client).AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: name, Mechanism: mechanisms[m]}}, nil)
				return cmp.Or(err, altered.Error())
			}))
		}
	}
}

func (m *Manifest) exportUsers(ctx context.Context, o Options) error {
	users, err := readUsers(ctx, o)
	m.Users = section[User]{}
	for _, name := range slices.Sorted(maps.Keys(users)) {
		u := User{Name: name, Mechanisms: users[name].mechanisms()}
		if counts := slices.Compact(slices.Collect(maps.Values(users[name]))); len(counts) == 1 && counts[0] != minIterations {
			u.Iterations = counts[0]
		}
		m.Users = append(m.Users, u)
	}
	return err
}
