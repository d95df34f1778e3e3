package setup

import (
	"fmt"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// KeyOwner identifies a party in advice about its lost or rejected keys.
type KeyOwner struct {
	Role, Name string
	Dir        string // the directory with its configuration; empty if unknown
}

// UnknownKeysAdvice returns advice for a party whose keys the message bus does not know. It
// covers several causes, because the party cannot find out which one applies. The first
// piece of advice begins with its condition, that the party is new, because following it
// otherwise would bring back keys that the admins have removed.
func (o KeyOwner) UnknownKeysAdvice() []string {
	requestPath := Place{Dir: o.Dir}.requestOf(o.Role)
	if o.Dir == "" || !osfile.NameExists(requestPath) {
		requestPath = "REQUEST"
	}
	return []string{
		fmt.Sprintf("if %s is new, and has never been admitted, an admin adds it with `reprosign policy edit --add %s --key KEY`; "+
			"a separate bus must also have loaded that policy", o.Name, words.Shell(requestPath)),
		fmt.Sprintf("if these keys have worked before, the admins have retired them: use the newer keys of %s, and do not send the old request again", o.Name),
		fmt.Sprintf("if nobody has newer keys, %s; if the admins have removed %s from the policy, they pass --add instead of --replace-key", o.NewKeysAdvice(), o.Name),
	}
}

// NewKeysAdvice returns the commands that give the party new keys.
func (o KeyOwner) NewKeysAdvice() string {
	invitation := o.Role + ".json"
	fresh := Place{Dir: "new-keys"}
	if o.Dir != "" {
		fresh.Dir = filepath.Clean(o.Dir) + "-new"
	}
	if o.Role != rebuilderName && o.Role != publisherName { // Other roles join with further flags.
		return fmt.Sprintf("have %s join again in a new directory, and an admin pass its new request to `reprosign policy edit --replace-key REQUEST --key KEY`", o.Name)
	}
	return fmt.Sprintf("an admin runs `reprosign invite %s >%s`, you run `reprosign join %[2]s --role %[1]s --name %[3]s --dir %[4]s`, "+
		"and the admin runs `reprosign policy edit --replace-key %[5]s --key KEY`",
		o.Role, invitation, words.Shell(o.Name), words.Shell(fresh.Dir), words.Shell(fresh.requestOf(o.Role)))
}
