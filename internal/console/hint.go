package console

import (
	"slices"
	"strings"

	"ottla/internal/client/display"
)

// hint is the command line that shows the same as a panel.
func hint(command string, names ...string) string {
	return display.ShellLine(arguments(command, nil, names))
}

// use is what the value of a field is for a command. No value can name a flag that
// the action does not list.
type use uint8

const (
	asFlag     use = iota // --name=value, once for each line
	asArgument            // the next argument
	asInput               // standard input
	asChoice              // one of Choices names the flag; the field "to" has its value
	asSchema              // --name=value with --typed
	asNothing
)

// hint is the command line that does the same as an action with these values.
func (a action) hint(get func(name string) string) string {
	if a.command == "" {
		return ""
	}
	var flags, names []string
	pipe := ""
	for _, f := range a.fields {
		value := get(f.Name)
		switch f.use {
		case asFlag:
			for _, line := range lines(value) {
				flags = append(flags, "--"+f.Name+"="+line)
			}
		case asSchema:
			if value != "" {
				flags = append(slices.DeleteFunc(flags, func(flag string) bool { return flag == "--typed" }), "--"+f.Name+"="+value, "--typed")
			}
		case asArgument:
			names = append(names, value)
		case asInput:
			pipe = "printf %s " + display.ShellWord(value) + " | "
		case asChoice:
			flags = append(flags, strings.TrimSuffix("--"+value+"="+get("to"), "="))
		}
	}
	return pipe + display.ShellLine(arguments(a.command, flags, names))
}

// arguments joins the parts of a command so that no name can be taken for a flag.
func arguments(command string, flags, names []string) []string {
	args := append(strings.Fields(command), flags...)
	for _, name := range names {
		if strings.HasPrefix(name, "-") {
			args = append(args, "--")
			break
		}
	}
	return append(args, names...)
}
