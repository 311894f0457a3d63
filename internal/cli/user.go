package cli

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/security"
	"ottla/internal/textfile"
)

func (a *App) user() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "user",
		Short:   "Create, list and delete SCRAM users",
		Args:    usageArgs(cobra.NoArgs),
		RunE:    needCommand,
		Example: example("ottla user set alice --generate\nottla user list"),
	}
	l := a.linkFlags(cmd.PersistentFlags())
	cmd.AddCommand(a.userSet(l), a.userList(l), a.userDelete(l))
	return cmd
}

func (a *App) userSet(l *link) *cobra.Command {
	var file string
	var generate bool
	var iterations int32
	cmd := &cobra.Command{
		Use:     "set NAME",
		Aliases: []string{"create"},
		Short:   "Create a user, or change a password",
		Long: `Create a user for SCRAM-SHA-256 and SCRAM-SHA-512, or change the user's password. The command
reads the password from standard input or a file, or generates a password and prints it.
No flag takes the password itself, because other users of a machine can see command lines.`,
		Args:    usageArgs(cobra.ExactArgs(1)),
		Example: example("ottla user set alice --generate\nottla user set alice --password-file /run/secrets/alice"),
		RunE: func(cmd *cobra.Command, args []string) error {
			password, err := a.password(file, generate)
			if err != nil {
				return err
			}
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				connected := client.CountConnected(ctx, cl, args[0]) // before, because the command may be logged in as that user
				if err := client.SetPassword(ctx, cl, args[0], password, iterations); err != nil {
					return err
				}
				if connected > 0 {
					a.Notef("ottla: clients that are connected as this user: at least %d. They stay connected, but need the new password for their next login.", connected)
				}
				a.noteNoEffect(client.UserNotes(args[0])...)
				result, text := map[string]string{"name": args[0]}, "set the password of "+args[0]
				if generate {
					result["password"], text = password, password
				}
				return a.Print(result, func(w io.Writer) { fmt.Fprintln(w, text) })
			})
		},
	}
	cmd.Flags().StringVar(&file, "password-file", "", "`file` with the password")
	cmd.Flags().BoolVar(&generate, "generate", false, "generate a password and print it")
	cmd.Flags().Int32Var(&iterations, "iterations", security.MinIterations, "rounds of hashing, 4096 to 16384")
	return cmd
}

func (a *App) password(file string, generate bool) (string, error) {
	var password string
	var err error
	switch {
	case generate && file != "":
		return "", usagef("give either --generate or --password-file")
	case generate:
		return rand.Text(), nil
	case file != "":
		password, err = parseFile(a.Streams, file, textfile.Password)
	case !a.InTTY && a.In != nil:
		password, err = parseStdin(a.Streams, 1<<20, textfile.Password)
	}
	if err == nil && password == "" {
		return "", usagef("no password: pipe it to standard input, or give --password-file or --generate")
	}
	return password, usage(err)
}

func (a *App) userList(l *link) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the users and their mechanisms",
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla user list"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				shown, err := client.ListUsers(ctx, cl)
				if err != nil {
					return err
				}
				t := newTable("USER", "MECHANISM", "#ITERATIONS")
				for _, c := range shown {
					t.row(c.Name, c.Mechanism, c.Iterations)
				}
				return a.Print(map[string]any{"users": shown}, t.write)
			})
		},
	}
}

func (a *App) userDelete(l *link) *cobra.Command {
	return &cobra.Command{
		Use:     "delete NAME",
		Aliases: []string{"rm"},
		Short:   "Delete the passwords and tokens of a user, and close its connections",
		Args:    usageArgs(cobra.ExactArgs(1)),
		Example: example("ottla user delete alice"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				name := args[0]
				if err := client.DeleteUser(ctx, cl, name); err != nil {
					return err
				}
				return a.Print(map[string]any{"name": name, "deleted": true}, func(w io.Writer) { fmt.Fprintln(w, "deleted", name) })
			})
		},
	}
}
