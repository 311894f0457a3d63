package cli

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

// shownToken is a delegation token. Only create shows the HMAC.
type shownToken struct {
	ID       string    `json:"id"`
	Owner    string    `json:"owner"`
	Renewers []string  `json:"renewers"`
	Expires  time.Time `json:"expires"`
	Max      time.Time `json:"renewable_until"`
	HMAC     string    `json:"hmac,omitempty"`
}

func showToken(t kadm.DelegationToken) shownToken {
	s := shownToken{ID: t.TokenID, Owner: t.Owner.Type + ":" + t.Owner.Name, Renewers: []string{}, Expires: t.ExpiryTimestamp.UTC(), Max: t.MaxTimestamp.UTC()}
	for _, r := range t.Renewers {
		s.Renewers = append(s.Renewers, r.Type+":"+r.Name)
	}
	return s
}

func adminPrincipal(name string) (p kadm.Principal) {
	p.Type, p.Name, _ = strings.Cut(client.PrincipalOf(name), ":")
	return p
}

func (a *App) token() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "token",
		Short:   "Create, list, renew and expire delegation tokens",
		Long:    "A delegation token lets a job log in as its owner for a limited time, by SCRAM, without the owner's password.",
		Args:    usageArgs(cobra.NoArgs),
		RunE:    needCommand,
		Example: example("ottla token create --lifetime 12h\nottla token list"),
	}
	l := a.linkFlags(cmd.PersistentFlags())
	cmd.AddCommand(a.tokenCreate(l), a.tokenList(l),
		a.tokenChange(l, "renew", "Prolong a token by delegation.token.expiry.time.ms", (*kadm.Client).RenewDelegationToken),
		a.tokenChange(l, "expire", "End a token now", (*kadm.Client).ExpireDelegationToken))
	return cmd
}

func (a *App) tokenCreate(l *link) *cobra.Command {
	var create kadm.CreateDelegationToken
	var owner string
	var renewers []string
	cmd := &cobra.Command{
		Use:     "create",
		Short:   "Create a token and print the client setting that uses it",
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla token create --lifetime 12h --renewer scheduler"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if owner != "" {
				create.Owner = new(adminPrincipal(owner))
			}
			for _, r := range renewers {
				create.Renewers = append(create.Renewers, adminPrincipal(r))
			}
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				t, err := kadm.NewClient(cl).CreateDelegationToken(ctx, create)
				if errors.Is(err, kerr.DelegationTokenRequestNotAllowed) {
					a.Notef("ottla: to create a token, you must be logged in, but not with another token or by single sign-on. If your user has a password, log in with the password.")
				}
				if err != nil {
					return err
				}
				s := showToken(t)
				s.HMAC = base64.StdEncoding.EncodeToString(t.HMAC)
				return a.Print(s, func(w io.Writer) {
					fmt.Fprintf(w, "# token of %s, valid until %s\n", s.Owner, s.Expires.Format(time.RFC3339))
					fmt.Fprintf(w, "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q tokenauth=true;\n", s.ID, s.HMAC)
				})
			})
		},
	}
	cmd.Flags().Var(Duration(&create.MaxLifetime, 0), "lifetime", "longest life, with renewals (default: delegation.token.max.lifetime.ms)")
	cmd.Flags().StringVar(&owner, "owner", "", "`principal` as which the token logs in (default: you)")
	cmd.Flags().StringArrayVar(&renewers, "renewer", nil, "`principal` that may also see and renew it (repeatable)")
	return cmd
}

func (a *App) tokenList(l *link) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the tokens that you may see",
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla token list"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				tokens, err := kadm.NewClient(cl).DescribeDelegationTokens(ctx)
				if err != nil {
					return err
				}
				return a.printTokens(tokens...)
			})
		},
	}
}

// tokenChange calls change with the period -1: the default for a renewal, and at
// once for an expiry.
func (a *App) tokenChange(l *link, verb, short string, change func(*kadm.Client, context.Context, []byte, time.Duration) (time.Time, error)) *cobra.Command {
	return &cobra.Command{
		Use:     verb + " ID",
		Short:   short,
		Args:    usageArgs(cobra.ExactArgs(1)),
		Example: example("ottla token " + verb + " 5L6g3nShT-eMCtK--X86sw"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				admin := kadm.NewClient(cl)
				tokens, err := admin.DescribeDelegationTokens(ctx)
				if err != nil {
					return err
				}
				i := slices.IndexFunc(tokens, func(t kadm.DelegationToken) bool { return t.TokenID == args[0] })
				if i < 0 {
					return kerr.DelegationTokenNotFound
				}
				if tokens[i].ExpiryTimestamp, err = change(admin, ctx, tokens[i].HMAC, -time.Millisecond); err != nil {
					return err
				}
				return a.printTokens(tokens[i])
			})
		},
	}
}

func (a *App) printTokens(tokens ...kadm.DelegationToken) error {
	shown, t := []shownToken{}, newTable("ID", "OWNER", "RENEWERS", "EXPIRES", "RENEWABLE-UNTIL")
	for _, token := range tokens {
		s := showToken(token)
		shown = append(shown, s)
		t.row(s.ID, s.Owner, strings.Join(s.Renewers, ","), s.Expires.Format(time.RFC3339), s.Max.Format(time.RFC3339))
	}
	return a.Print(map[string]any{"tokens": shown}, t.write)
}
