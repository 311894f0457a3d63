package cli

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ottla/internal/client"
	"ottla/internal/config"
	mirror "ottla/internal/mirror/link"
)

// sourceFlags adds the flags that name the source of a mirror.
func (a *App) sourceFlags(f *pflag.FlagSet) *link {
	l := a.newLink()
	l.second = true
	f.StringVar(&l.servers, "from", "", "`host:port`,… of the source, as the brokers reach it")
	l.sourceSettingsFlags(f)
	return l
}

func (l *link) sourceSettingsFlags(f *pflag.FlagSet) {
	f.StringVar(&l.file, "from-config", "", "`file` of client settings for the source, as for -F")
	f.StringArrayVar(&l.properties, "from-property", nil, "client setting `name=value` for the source, as for -X (repeatable)")
	f.StringVar(&l.profile, "from-profile", "", "`profile` with the settings for the source")
}

// source returns the addresses, and the login with the files that it names. Without settings for it the login is nil.
func (l *link) source() (from []string, _ *mirror.Login, _ error) {
	p, err := l.settings()
	if err != nil {
		return nil, nil, err
	}
	if l.servers == "" && p["bootstrap.servers"] == "" {
		return nil, nil, usagef("--from must name the source")
	}
	if from, err = l.bootstrap(p); err != nil || len(p) == 0 {
		return from, nil, err
	}
	login, err := l.app.mirrorLogin(p)
	return from, login, err
}

// mirrorLogin keeps the settings of TLS and SASL, and reads their files.
func (a *App) mirrorLogin(p client.Properties) (*mirror.Login, error) {
	login := &mirror.Login{Files: map[string][]byte{}}
	read := func(name string) ([]byte, error) {
		content, err := a.ReadFile(name)
		if err == nil {
			login.Files[name] = content
		}
		return content, err
	}
	if _, err := a.securityOf(p, a.securityEnv(read)); err != nil {
		return nil, err
	}
	if token, err := url.Parse(p["sasl.oauthbearer.token.endpoint.url"]); err == nil && token.Scheme == "file" { // it is read for each login
		if _, err := read(token.Path); err != nil {
			return nil, usage(err)
		}
	}
	login.Settings = maps.Clone(p)
	maps.DeleteFunc(login.Settings, func(name, _ string) bool { return name != "security.protocol" && !client.IsSecurityProperty(name) })
	login.Variables = slices.DeleteFunc(slices.Clone(a.Env), func(entry string) bool {
		return !strings.HasPrefix(entry, "KRB5_CONFIG=") && !strings.HasPrefix(entry, "KAFKA_OPTS=")
	})
	return login, nil
}

// mirrorFlags are the flags of create and check.
type mirrorFlags struct {
	from                *link
	settings            mirror.Settings
	principals, configs []string
	replace             bool
}

func (a *App) mirrorCreate(l *link, action mirror.Action) *cobra.Command {
	f := &mirrorFlags{}
	cmd := &cobra.Command{
		Use:   "create NAME --from HOST",
		Short: "Begin to follow the topics and group offsets of another cluster",
		Long: `Begin to copy the topics and group offsets of another cluster, the source. The source can
run Ottla, or Kafka 2.1 or later.

The command first runs 'ottla mirror check', and creates nothing if the check finds an
obstacle. The brokers store the login for the source, including the files that it names.`,
		Args: checkTopicFlag,
		Example: example(`
ottla mirror create old --from kafka.example.com:9092 --from-config hosted.properties
ottla mirror create standby --from site-a:9092 --topic 'orders.*' --acls --config retention.ms=30d`),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := f.command(cmd, action, args[0])
			if err != nil {
				return err
			}
			return a.commandMirror(cmd.Context(), l, c, func(r *mirror.Result) string { return createdLine(r, c.Name) })
		},
	}
	f.add(a, cmd.Flags())
	if action == mirror.Check {
		cmd.Use, cmd.Short = "check NAME [--from HOST]", "Show what a mirror would copy, which rights it lacks, and what cannot be copied"
		cmd.Long = cmd.Short + ".\nIt takes the flags of create, and changes nothing. Without --from it checks a mirror that exists."
		cmd.Example = example("ottla mirror check old --from kafka.example.com:9092 --from-config hosted.properties\nottla mirror check old")
	} else {
		cmd.Flags().BoolVar(&f.replace, "replace", false, "replace all settings of a mirror that exists; its login stays unless you give one")
	}
	return cmd
}

func (f *mirrorFlags) add(a *App, flags *pflag.FlagSet) {
	s := &f.settings
	f.from = a.sourceFlags(flags)
	flags.StringSliceVar(&s.Topics, "topic", nil, "only topics of these `names`, in which * stands for any text (default: all that do not begin with _)")
	flags.StringSliceVar(&s.Exclude, "exclude", nil, "leave out topics of these `names`")
	flags.StringArrayVar(&s.Groups, "group", nil, "only the offsets and configs of groups of this `name` (repeatable; default: all)")
	flags.BoolVar(&s.NoSchemas, "no-schemas", false, "leave out the topic "+config.SchemasTopic)
	flags.BoolVar(&s.ACLs, "acls", false, "also follow the ACLs of topics, groups and transactional ids")
	flags.BoolVar(&s.Consistent, "consistent", false, "keep consistent cuts of an Ottla source, for 'failover --consistent'")
	flags.BoolVar(&s.Quotas, "quotas", false, "also follow the client quotas")
	flags.StringArrayVar(&f.principals, "principal", nil, "rename a principal in the copied ACLs and quotas, as `'User:old=>User:new'` (repeatable)")
	flags.StringArrayVarP(&f.configs, "config", "c", nil, "topic config `name=value` for each new topic, in place of the source's (repeatable)")
	flags.Int16VarP(&s.Replicas, "replicas", "r", 0, "replication factor of new topics (default: this cluster's, raised to the source's up to 3)")
	flags.Var(byteSize(&s.Rate, 0), "rate", "most `bytes` a second that each broker fetches, such as 50MiB; 0 is no limit")
	flags.Var(byteSize(&s.Memory, 0), "memory", "most `bytes` of memory that each broker uses for copying; 0 is 32MiB")
}

func (f *mirrorFlags) command(cmd *cobra.Command, action mirror.Action, name string) (c mirror.Command, err error) {
	c = mirror.Command{Action: action, Name: name, Replace: f.replace, Settings: &f.settings}
	given := false
	cmd.LocalNonPersistentFlags().VisitAll(func(flag *pflag.Flag) { given = given || flag.Changed })
	if action == mirror.Check && !given {
		c.Settings = nil
		return c, nil
	}
	if f.settings.From, c.Login, err = f.from.source(); err != nil {
		return c, err
	}
	if f.settings.Principals, err = pairs("--principal", "=>", f.principals); err != nil {
		return c, err
	}
	if f.settings.Configs, err = pairs("--config", "=", f.configs); err != nil {
		return c, err
	}
	for key, value := range f.settings.Configs {
		if f.settings.Configs[key], err = config.WithoutUnit(key, value); err != nil {
			return c, usagef("--config %s: %w", key, err)
		}
	}
	return c, usage(f.settings.Check())
}

// pairs returns nil for none.
func pairs(flag, separator string, texts []string) (all map[string]string, _ error) {
	for _, text := range texts {
		left, right, found := strings.Cut(text, separator)
		if _, twice := all[left]; !found || twice {
			return nil, usagef("%s %q: give each once, with %s between its two parts", flag, text, separator)
		}
		if all == nil {
			all = map[string]string{}
		}
		all[left] = right
	}
	return all, nil
}

func createdLine(r *mirror.Result, name string) string {
	what := fmt.Sprintf("%s, and the offsets of %s", extent(r), client.CountOf(r.Groups, "group"))
	if r.Done {
		return fmt.Sprintf("The mirror %s follows %s. See 'ottla mirror status %s'.", name, what, name)
	}
	return fmt.Sprintf("The mirror %s would follow %s. Nothing was changed.", name, what)
}
