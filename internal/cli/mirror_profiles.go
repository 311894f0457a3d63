package cli

// This file chooses the addresses and profiles for the commands that the advice of a mirror prints.

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/client/sites"
	"ottla/internal/mirror/advice"
	mirror "ottla/internal/mirror/link"
	"ottla/internal/xsync"
)

const (
	// missingProfile stands in a command that none of the operator's profiles may run.
	missingProfile = "ADMIN-PROFILE"
	// rightsWait is how long a site may take to tell the rights of the profiles. The operator may not reach the other site.
	rightsWait     = 2 * time.Second
	profilesAtOnce = 8
)

// advise asks a site for the rights of the profiles only if the advice has a command of mirrors that needs that site.
func (l *link) advise(ctx context.Context, status mirror.Status) *sites.Advised {
	step := advice.Next(&status)
	var needsHere, needsSource bool
	for _, c := range slices.Concat(step.Commands, step.Instead, advice.Move(&status)) {
		if strings.HasPrefix(c.Name, "mirror ") {
			needsHere, needsSource = needsHere || !c.OnSource || c.From, needsSource || c.OnSource
		}
		needsSource = needsSource || c.From
	}
	here, source := l.address(), l.addressOf(status.From)
	if needsHere && !slices.ContainsFunc(l.properties, client.IsSecurityProperty) {
		here = l.app.withAdminProfile(ctx, here)
	}
	if needsSource {
		source = l.app.withAdminProfile(ctx, source)
	}
	return sites.Advise(status, here, source)
}

// address leaves out -X, which may have a password.
func (l *link) address() sites.Address {
	p, _ := l.settings() // the command has connected with them
	servers, _ := l.bootstrap(p)
	at := sites.Address{Servers: servers, Profile: l.profile, File: l.file}
	if all, err := l.app.loadProfiles(); err == nil && !l.second && l.profile == "" {
		if current := cmp.Or(l.app.Getenv(ProfileEnv), all.Current); l.file == "" || namesOneOf(all.Profiles[current], servers) {
			at.Profile = current
		}
	}
	return at
}

func serversOf(profile client.Properties) []string {
	return strings.Fields(strings.ReplaceAll(profile["bootstrap.servers"], ",", " "))
}

func namesOneOf(profile client.Properties, servers []string) bool {
	return slices.ContainsFunc(serversOf(profile), func(server string) bool { return slices.Contains(servers, server) })
}

// namesOtherPort tells whether a profile may be for another listener of the same brokers.
func namesOtherPort(profile client.Properties, servers []string) bool {
	return !namesOneOf(profile, servers) && slices.ContainsFunc(serversOf(profile), func(named string) bool {
		host, _, err := net.SplitHostPort(named)
		return err == nil && slices.ContainsFunc(servers, func(server string) bool { return strings.HasPrefix(server, net.JoinHostPort(host, "")) })
	})
}

// profilesOf returns the profiles that match some servers, the current one first.
func (a *App) profilesOf(servers []string, matches func(client.Properties, []string) bool) []string {
	all, err := a.loadProfiles()
	if err != nil {
		return nil
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(all.Profiles)), func(name string) bool { return !matches(all.Profiles[name], servers) })
	return toFront(names, cmp.Or(a.Getenv(ProfileEnv), all.Current))
}

func toFront(names []string, name string) []string {
	if i := slices.Index(names, name); i > 0 {
		return slices.Concat(names[i:i+1], names[:i], names[i+1:])
	}
	return names
}

// addressOf takes a profile that names one of some servers, or else this link's login.
func (l *link) addressOf(servers []string) sites.Address {
	if names := l.app.profilesOf(servers, namesOneOf); len(names) > 0 {
		return sites.Address{Servers: servers, Profile: names[0]}
	}
	at := l.address()
	at.Servers = servers
	return at
}

// withAdminProfile replaces a profile that may not alter its cluster, as that of a mirror's login or of a monitor may not.
func (a *App) withAdminProfile(ctx context.Context, at sites.Address) sites.Address {
	names := toFront(a.profilesOf(at.Servers, namesOneOf), at.Profile)
	if at.File != "" || !slices.Contains(names, at.Profile) { // the login is not that of a profile of this cluster
		return at
	}
	asked := a.askRights(ctx, names)
	i := slices.IndexFunc(asked, func(r *profileRights) bool { return r.mayAlter })
	if i < 0 {
		i = slices.IndexFunc(asked, func(r *profileRights) bool { return r.clusterID == "" })
	}
	if i >= 0 {
		return sites.Address{Servers: at.Servers, Profile: names[i]}
	}
	for _, r := range a.askRights(ctx, a.profilesOf(at.Servers, namesOtherPort)) {
		if r.mayAlter && r.clusterID == asked[0].clusterID {
			return r.Address
		}
	}
	return sites.Address{Servers: at.Servers, Profile: missingProfile}
}

// profileRights is what a cluster says to a profile. clusterID is empty if it has not answered.
type profileRights struct {
	sites.Address
	clusterID string
	mayAlter  bool
}

// askRights sends each login only to the address that its own profile has.
func (a *App) askRights(ctx context.Context, profiles []string) (all []*profileRights) {
	ctx, cancel := context.WithTimeout(ctx, rightsWait)
	defer cancel()
	for _, name := range profiles {
		all = append(all, &profileRights{Address: sites.Address{Profile: name}})
	}
	_ = xsync.Each(ctx, profilesAtOnce, all, func(ctx context.Context, r *profileRights) error {
		_ = r.ask(ctx, a.newLink()) // the advised command names the error
		return nil
	})
	return all
}

func (r *profileRights) ask(ctx context.Context, l *link) error {
	l.profile = r.Profile
	cl, servers, err := l.newClient()
	if err != nil {
		return err
	}
	defer cl.Close()
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	r.Servers, r.clusterID, r.mayAlter = servers, resp.ClusterID, resp.ClusterAuthorizedOperations&(1<<acl.Alter) != 0
	return nil
}
