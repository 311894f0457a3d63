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
	var names []string
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() {
			names = append(append(names, c.Name()), c.Aliases...)
		}
	}
	err := usage(cmd.ValidateArgs(words))
	if near := textfile.Nearest(words[0], names); err != nil && near != "" {
		return didYouMean(err, near)
	}
	return err
}

// suggestFlag adds a suggestion to the error for a mistyped flag.
func suggestFlag(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok || len(unknown.GetSpecifiedName()) <= 1 {
		return err
	}
	var names []string
	collect := func(f *pflag.Flag) { names = append(names, f.Name) }
	cmd.Flags().VisitAll(collect)
	cmd.InheritedFlags().VisitAll(collect)
	if near := textfile.Nearest(unknown.GetSpecifiedName(), names); near != "" {
		return didYouMean(err, "--"+near)
	}
	return err
}

func didYouMean(err error, near string) error {
	first, _, _ := strings.Cut(err.Error(), "\n")
	return usagef("%s; did you mean %s?", first, near)
}
