package approve

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/words"
)

// describeFile returns the confirmation text for the approval of a file. path is the
// approver's copy.
func (a *Approval) describeFile(path string) []string {
	return []string{
		fmt.Sprintf("You approve that the %s is signed, although nobody has rebuilt it.", a.Subject()),
		fmt.Sprintf("Your copy %s has %s and the SHA-256 %v.", path, words.Count(int(a.Size), "byte"), a.SHA256),
	}
}

// describeTag returns the confirmation text for the approval of a tag. subject is the
// subject line of commit in the approver's repository.
func (a *Approval) describeTag(commit, subject string) []string {
	lines := []string{fmt.Sprintf("You approve that the %s is signed. This is its whole text:", a.Subject())}
	for line := range strings.Lines(a.Text) {
		// The bar keeps a line of the tag's message from passing for this program's own
		// text.
		lines = append(lines, strings.TrimSpace("| "+strings.ReplaceAll(line, "\t", "    ")))
	}
	return append(lines, fmt.Sprintf("In your repository the commit %.12s has the subject %q.", commit, subject))
}

// describeTerms returns the confirmation text about the suite, the reason, the validity and
// the approvers so far. tally is nil if it is not known who may approve.
func (a *Approval) describeTerms(tally *policyedit.Tally) []string {
	lines := []string{
		fmt.Sprintf("It is signed for the suite %s of %s.", a.Suite, a.Log),
		fmt.Sprintf("The reason is %q. It becomes public, with the names of the approvers.", a.Reason),
		fmt.Sprintf("The approval can be used from %v until %v. The signature stays valid after that.", a.At, a.Until),
	}
	if tally != nil && len(tally.Signed) > 0 {
		lines = append(lines, fmt.Sprintf("So far it is approved by %s.", strings.Join(tally.Signed, ", ")))
	}
	return lines
}
