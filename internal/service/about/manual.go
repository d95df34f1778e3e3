package about

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// manualCommand is the subcommand that prints the manual page. It is hidden, because only
// the build of reprosign's own packages needs it.
const manualCommand = "__manual"

// Prepare adds the features that reprosign's programs share to a root command: the flag
// --version, the layout of [Help], and the hidden command __manual, which prints the manual
// page. args are the command-line arguments without the program name.
func Prepare(root *cobra.Command, args []string) {
	root.SetHelpFunc(printHelp)
	// reprosign-verify has its own --version flag, which takes a value. As the only
	// argument, it must still print the program's version.
	if slices.Equal(args, []string{"--version"}) {
		root.ResetFlags()
	}
	if root.Flags().Lookup("version") == nil {
		root.Version = Version()
	}
	// Add the command only when it is invoked. Once a program has any subcommand, cobra
	// lists "help" and "completion" in its help.
	if len(args) == 1 && args[0] == manualCommand {
		root.AddCommand(&cobra.Command{
			Use: manualCommand, Hidden: true, Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error { return writeManual(cmd.OutOrStdout(), root) },
		})
	}
}

// manualWidth is the width to which the help for flags is wrapped. With the indent that
// man(1) adds, such lines fit a terminal of 80 columns.
const manualWidth = 72

// roff escapes text for man(7), in which a line that begins with a dot or an apostrophe is
// a formatting request.
var roff = strings.NewReplacer(`\`, `\e`, "-", `\-`, "\n.", "\n\\&.", "\n'", "\n\\&'")

// writeManual writes the manual page of a program, in the language of man(7), from the
// texts that --help prints.
func writeManual(w io.Writer, root *cobra.Command) error {
	var page strings.Builder
	// .nh turns off hyphenation, and .ad l aligns the text to the left.
	fmt.Fprintf(&page, ".TH %s 1 \"\" %q\n.nh\n.ad l\n.SH NAME\n%s \\- %s\n", strings.ToUpper(roff.Replace(root.Name())),
		"reprosign "+roff.Replace(Version()), roff.Replace(root.Name()), roff.Replace(root.Short))
	writeSection(&page, ".SH DESCRIPTION", root)
	writeCommands(&page, root)
	_, err := io.WriteString(w, page.String())
	return err
}

// writeCommands writes a section for each visible subcommand and help topic of parent,
// recursively.
func writeCommands(page *strings.Builder, parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		if cmd.Name() == "completion" { // added by cobra; the packages ship its output
			continue
		}
		if cmd.IsAvailableCommand() || cmd.IsAdditionalHelpTopicCommand() {
			writeSection(page, ".SH "+strings.ToUpper(roff.Replace(cmd.CommandPath())), cmd)
			writeCommands(page, cmd)
		}
	}
}

// writeSection writes the usage, description, example and flags of cmd below heading, which
// is a line of man(7) source.
func writeSection(page *strings.Builder, heading string, cmd *cobra.Command) {
	text := cmp.Or(cmd.Long, cmd.Short+".")
	page.WriteString(heading + "\n")
	if cmd.Runnable() {
		fmt.Fprintf(page, ".B %s\n", roff.Replace(cmd.UseLine()))
	}
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		if strings.Contains("\n"+paragraph, "\n ") { // a list or an example, whose lines stay as they are
			writeVerbatim(page, paragraph)
		} else {
			fmt.Fprintf(page, ".PP%s\n", roff.Replace("\n"+paragraph))
		}
	}
	writeVerbatim(page, cmd.Example)
	for _, group := range FlagGroups(cmd) {
		if group.Heading != defaultHeading {
			fmt.Fprintf(page, ".SS %s\n", roff.Replace(group.Heading))
		}
		writeVerbatim(page, group.Flags.FlagUsagesWrapped(manualWidth))
	}
}

// writeVerbatim writes text as a paragraph whose line breaks are preserved.
func writeVerbatim(page *strings.Builder, text string) {
	text = strings.TrimRight(text, "\n")
	if text != "" {
		fmt.Fprintf(page, ".PP\n.nf%s\n.fi\n", roff.Replace("\n"+text))
	}
}
