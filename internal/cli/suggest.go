package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ottla/internal/textfile"
)

// unknownCommand refuses a word that is none of the subcommands of cmd. Cobra looks at the flags
// first, and would blame one that only the intended command has.
func unknownCommand(cmd *cobra.Command) error {
	words := cmd.Flags().Args()
	if !cmd.HasSubCommands() || len(words) == 0 {
		return nil
	}
	// Cobra passes over a right name that follows --help.
	if found, _, _ := cmd.Find(words[:1]); found != cmd {
		return nil
	}
	return cmd.ValidateArgs(words)
}

// suggest adds a suggestion to the error for a mistyped command or flag.
func suggest(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	near := ""
	switch text := err.Error(); {
	case strings.HasPrefix(text, "unknown command "):
		typed, _, _ := strings.Cut(strings.TrimPrefix(text, `unknown command "`), `"`)
		var names []string
		for _, c := range cmd.Commands() {
			if c.IsAvailableCommand() {
				names = append(append(names, c.Name()), c.Aliases...)
			}
		}
		near = textfile.Nearest(typed, names)
	case errors.As(err, &unknown) && len(unknown.GetSpecifiedName()) > 1:
		var names []string
		collect := func(f *pflag.Flag) { names = append(names, f.Name) }
		cmd.Flags().VisitAll(collect)
		cmd.InheritedFlags().VisitAll(collect)
		if near = textfile.Nearest(unknown.GetSpecifiedName(), names); near != "" {
			near = "--" + near
		}
	}
	if near == "" {
		return err
	}
	first, _, _ := strings.Cut(err.Error(), "\n")
	return usagef("%s; did you mean %s?", first, near)
}
