package about_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/service/about"
)

// say returns what a program prints with these arguments.
func say(t *testing.T, cmd *cobra.Command, args ...string) string {
	t.Helper()
	var said bytes.Buffer
	about.Prepare(cmd, args)
	cmd.SetArgs(args)
	cmd.SetOut(&said)
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return said.String()
}

func newProgram() *cobra.Command {
	cmd := &cobra.Command{Use: "reprosign-test FILE", Short: "Test a file", Run: func(*cobra.Command, []string) {}}
	cmd.Long = "Test a file.\n\n.config is not read.\n\n  0  a status\n  1  another"
	cmd.Flags().String("trust", "policy.json", "file with \\ in it")
	return cmd
}

func TestEveryProgramSaysItsVersion(t *testing.T) {
	t.Parallel()
	if got, want := say(t, newProgram(), "--version"), "reprosign-test version "+about.Version()+"\n"; got != want || about.Version() == "" {
		t.Errorf("got %q, want %q", got, want)
	}
	if help := say(t, newProgram(), "--help"); !strings.Contains(help, "--version") || strings.Contains(help, "Commands:") {
		t.Errorf("help is\n%s", help)
	}
}

func TestManualPageHasWhatHelpSays(t *testing.T) {
	t.Parallel()
	cmd := newProgram()
	cmd.AddCommand(&cobra.Command{Use: "check", Short: "Check 'it'", Example: "  reprosign-test check", Run: func(*cobra.Command, []string) {}})
	page := say(t, cmd, "__manual")
	for _, want := range []string{
		".SH NAME\nreprosign\\-test \\- Test a file\n",
		"\n.B reprosign\\-test FILE [flags]\n.PP\nTest a file.\n.PP\n\\&.config is not read.\n",
		"\n.nf\n  0  a status\n  1  another\n.fi\n",
		"\\-\\-trust string   file with \\e in it (default \"policy.json\")\n",
		"\n.SH REPROSIGN\\-TEST CHECK\n.B reprosign\\-test check\n.PP\nCheck 'it'.\n.PP\n.nf\n  reprosign\\-test check\n.fi\n",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("no %q in\n%s", want, page)
		}
	}
}
