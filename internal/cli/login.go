package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/sso"
)

func (a *App) login() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "login",
		Short: "Log in to a profile by single sign-on",
		Long: "Log in at the identity provider of a profile with a browser, and try the login at the cluster. Commands with\n" +
			"that profile then show your token to brokers and schema registry, and renew it. It is stored in the folder\n" +
			"tokens beside the file of profiles, where only you can read it.",
		Example: example(`
ottla profile create work -b kafka.example.com:9094 -X security.protocol=SASL_SSL -X sasl.mechanism=OAUTHBEARER -X ottla.sso.issuer=https://id.example.com -X ottla.sso.client.id=ottla-cli
ottla login --profile work`),
	}
	l := a.newLink()
	cmd.Flags().Var(Duration(&l.timeout, 10*time.Second), "timeout", "time to wait for the cluster")
	printToken := cmd.Flags().Bool("print-token", false, "print the bearer token of the last login for another program, and do not log in")
	return l.withTokenFile(cmd, func(f *tokenFile) error {
		if !*printToken {
			return l.logIn(cmd.Context(), f)
		}
		token, err := f.token(cmd.Context())
		if err != nil {
			return err
		}
		return a.Print(map[string]string{"token": token}, func(w io.Writer) { fmt.Fprintln(w, token) })
	})
}

// logIn stores refused tokens too, so that doctor can try them. They work once the cause is gone.
func (l *link) logIn(ctx context.Context, f *tokenFile) error {
	a := l.app
	tokens, err := f.provider.Login(ctx, func(address, code string) {
		if code == "" {
			a.Notef("Open %s in a browser on this machine.", address)
		} else {
			a.Notef("Open %s and confirm the code %q.", address, code)
		}
	})
	if err != nil {
		return err
	}
	form, who, failure := sso.Choose(ctx, tokens.ID, tokens.Access, l.tryToken)
	untried := failure != nil && !errors.Is(failure, sso.ErrRefused)
	if old, _ := f.load(); failure != nil {
		form = cmp.Or(old.Form, form) // it has worked before
	}
	if err := f.locked(ctx, func() error { return f.save(f.provider.InForm(tokens, form)) }); err != nil {
		return err
	}
	if untried {
		a.Notef("ottla: the login could not be tried at the cluster: %s. Log in again when ottla doctor reaches the cluster", client.Explain(failure))
	} else if failure != nil {
		return fmt.Errorf("%w. See docs/single-sign-on.md#which-token-the-cluster-gets", failure)
	}
	if tokens.Refresh == "" {
		a.Notef("ottla: this login ends with its first token: add offline_access to %s, or see your provider in docs/identity-providers.md", config.SSOScopes)
	}
	return a.printLogin(f.profile, who, !untried)
}

// printLogin takes nil for a cluster that does not tell who has logged in.
func (a *App) printLogin(profile string, who *client.Identity, tried bool) error {
	result := struct {
		Profile       string   `json:"profile"`
		Tried         bool     `json:"tried"`
		Principal     string   `json:"principal,omitempty"`
		Groups        []string `json:"groups,omitzero"`
		GroupsUnknown string   `json:"groups_unknown,omitempty"`
	}{Profile: profile, Tried: tried}
	if who != nil {
		result.Principal, result.Groups, result.GroupsUnknown = who.Principal, who.Groups, who.GroupsUnknown
		for _, doubt := range doubtsOf(who, true) {
			a.Notef("ottla: %s", doubt)
		}
	}
	return a.Print(result, func(w io.Writer) {
		fmt.Fprintln(w, "logged in to", profile)
		if who != nil {
			fmt.Fprintf(w, "principal: %s\ngroups: %s\n", who.Principal, groupsText(who))
		}
	})
}

func groupsText(who *client.Identity) string {
	if who.GroupsUnknown != "" {
		return strings.Join(append(slices.Clip(who.Groups), "unknown"), ", ")
	}
	return cmp.Or(strings.Join(who.Groups, ", "), "none")
}

// doubtsOf says why the ACLs may not treat a login as their author expects.
func doubtsOf(who *client.Identity, isPerson bool) (doubts []string) {
	if who.GroupsUnknown != "" && !who.Unrestricted {
		doubts = append(doubts, who.GroupsUnknown)
	}
	if isPerson && who.People != nil && !strings.HasPrefix(who.Principal, acl.PersonPrefix) {
		doubts = append(doubts, "The console knows you by another name, so ACLs for that name miss this login. Ask the operator to add this client to "+config.SSOOtherClients+".")
	}
	return doubts
}

func (a *App) logout() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "logout",
		Short:   "Revoke and delete the tokens of ottla login",
		Example: example("ottla logout --profile work"),
	}
	return a.newLink().withTokenFile(cmd, func(f *tokenFile) error {
		return f.locked(cmd.Context(), func() error {
			tokens, _ := f.load() // then there is nothing to revoke
			if err := a.deleteTokens(f.profile); err != nil {
				return err
			}
			err := f.provider.Revoke(cmd.Context(), tokens)
			if errors.Is(err, sso.ErrNoRevocation) {
				a.Notef("ottla: %v. A copy of the tokens keeps working until you end your session at the identity provider", err)
			} else if err != nil {
				return fmt.Errorf("the tokens are deleted but not revoked, so end your session at the identity provider: %w", err)
			}
			return a.Print(map[string]string{"profile": f.profile}, func(w io.Writer) { fmt.Fprintln(w, "logged out of", f.profile) })
		})
	})
}

// withTokenFile completes a command that changes the login of a profile.
func (l *link) withTokenFile(cmd *cobra.Command, run func(*tokenFile) error) *cobra.Command {
	cmd.Flags().StringVar(&l.profile, "profile", "", "the profile (default: $"+ProfileEnv+", the current one)")
	cmd.Args = usageArgs(cobra.NoArgs)
	cmd.RunE = func(*cobra.Command, []string) error {
		p, err := l.settings()
		if err != nil {
			return err
		}
		f, err := l.tokenFile(p)
		if err != nil {
			return err
		}
		return run(f)
	}
	return cmd
}
